package main

import "testing"

func TestNodeConverges(t *testing.T) {
	// Commit the folder `counterexamples`, and the bugs in it stay regression tests.
	Check(t, "go run .", CheckOptions{Scenario: "scenario.toml", Counterexamples: "counterexamples"})
}

// A replicated counter. Each node counts its own updates, and gossips all counts that it knows.
package main

import (
	"encoding/json"
	"log"
)

// Counts has the totals "added" and "removed" of each node.
type Counts map[string]map[string]int

func main() {
	n := NewNode[Counts, struct{}]()
	n.LetterIDs = true

	n.OnStart(func() error {
		if n.Durable == nil {
			n.Durable = Counts{}
			for _, name := range n.NodeIDs() {
				n.Durable[name] = map[string]int{"added": 0, "removed": 0}
			}
		}
		return nil
	})

	value := func() any {
		sum := 0
		for _, counts := range n.Durable {
			sum += counts["added"] - counts["removed"]
		}
		return sum
	}
	n.View(value)

	n.Ops(func() []Body { return []Body{{"type": "add", "delta": 1}, {"type": "add", "delta": -1}} })

	n.Handle("add", func(msg Message) error {
		var body struct{ Delta int }
		if err := json.Unmarshal(msg.Body, &body); err != nil {
			return err
		}
		if body.Delta > 0 {
			n.Durable[n.ID()]["added"] += body.Delta
		} else {
			n.Durable[n.ID()]["removed"] -= body.Delta
		}
		return n.Reply(msg, Body{"type": "add_ok"})
	})

	n.Handle("read", func(msg Message) error {
		return n.Reply(msg, Body{"type": "read_ok", "value": value()})
	})

	n.Every("gossip", func() error {
		for _, peer := range n.NodeIDs() {
			if peer != n.ID() {
				n.Send(peer, Body{"type": "merge", "counts": n.Durable})
			}
		}
		return nil
	})

	n.Handle("merge", func(msg Message) error {
		var body struct{ Counts Counts }
		if err := json.Unmarshal(msg.Body, &body); err != nil {
			return err
		}
		for name := range body.Counts {
			ours, theirs := n.Durable[name], body.Counts[name]
			if theirs["added"] > ours["added"] {
				ours["added"] = theirs["added"]
			}
			// For a first counterexample, change > to < in the next line.
			if theirs["removed"] > ours["removed"] {
				ours["removed"] = theirs["removed"]
			}
		}
		return nil
	})

	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}

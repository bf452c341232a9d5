// Runs `concord check` as a test.

package concordtest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// CheckOptions configures Check. The zero value checks the node under the default scenario.
type CheckOptions struct {
	// Scenario is the scenario's file.
	Scenario string
	// Counterexamples is a folder for this test alone. New counterexamples are saved in it, and the
	// saved ones are replayed before the search, as regression tests.
	Counterexamples string
	// Dir is the folder in which the node runs. The other paths are relative to it.
	Dir string
	// Timeout is the time after which the search is inconclusive. The default is five minutes.
	Timeout time.Duration
	// AllowInconclusive lets a search that reaches a limit pass.
	AllowInconclusive bool
	// Args are further arguments of `concord check`, such as "--bound", "crashes=2".
	Args []string
}

// Check checks the node that a command such as "go run ." starts, and logs the report of a pass.
// The test fails if a property is violated, if the check is inconclusive, or if it cannot run.
//
// It runs the program that the variable CONCORD_BIN names, or else `concord` in PATH.
func Check(t testing.TB, node string, options CheckOptions) {
	t.Helper()
	trackModuleFiles()
	if options.Timeout == 0 {
		options.Timeout = 5 * time.Minute
	}
	common := []string{"--node=" + node}
	if options.Scenario != "" {
		common = append(common, "--scenario="+options.Scenario)
	}
	search := append([]string{"check", fmt.Sprintf("--timeout=%f", options.Timeout.Seconds())}, common...)
	if options.Counterexamples != "" {
		search = append(search, "--out="+options.Counterexamples)
		if saved := options.savedFolders(); len(saved) > 0 {
			replay := append([]string{"rerun", "--expect=holds", "--states=changes"}, common...)
			replay = append(replay, "--")
			options.run(t, "the replay of saved counterexamples", append(replay, saved...))
		}
	}
	options.run(t, "the check", append(search, options.Args...))
}

// savedFolders returns the folders that have counterexamples.
func (options CheckOptions) savedFolders() []string {
	var saved []string
	// A new counterexample moves an earlier one of the same name to `replaced`.
	for _, folder := range []string{options.Counterexamples, filepath.Join(options.Counterexamples, "replaced")} {
		path := folder
		if !filepath.IsAbs(folder) {
			path = filepath.Join(options.Dir, folder)
		}
		if files, _ := fs.Glob(os.DirFS(path), "*.json"); len(files) > 0 {
			saved = append(saved, folder)
		}
	}
	return saved
}

func (options CheckOptions) run(t testing.TB, subject string, args []string) {
	t.Helper()
	const failed, inconclusive = 1, 3
	program := "concord"
	if path := os.Getenv("CONCORD_BIN"); path != "" {
		program, _ = filepath.Abs(path)
	}
	command := exec.Command(program, args...)
	command.Dir = options.Dir
	// The test runner reports a failure, which may also be an expected one.
	command.Env = append(command.Environ(), "GITHUB_ACTIONS=")
	output, err := command.CombinedOutput()
	report := strings.TrimRight(string(output), "\r\n")
	var exit *exec.ExitError
	switch {
	case err == nil:
		t.Log(report)
	case !errors.As(err, &exit):
		t.Fatalf("cannot start concord: %v; install it, or set CONCORD_BIN to its path", err)
	case exit.ExitCode() == failed:
		t.Fatalf("%s failed\n%s", subject, report)
	case exit.ExitCode() == inconclusive && options.AllowInconclusive:
		t.Logf("%s is inconclusive\n%s", subject, report)
	case exit.ExitCode() == inconclusive:
		t.Fatalf("%s is inconclusive; raise the limit, or set AllowInconclusive\n%s", subject, report)
	default:
		t.Fatalf("%s could not run (%v)\n%s", subject, err, report)
	}
}

// trackModuleFiles lists every folder of the module. `go test` repeats a cached pass until a file
// changes that the test process itself has seen, but here other processes read the node's sources
// and the scenario.
func trackModuleFiles() {
	root, _ := os.Getwd()
	for {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
		if filepath.Dir(root) == root {
			return
		}
		root = filepath.Dir(root)
	}
	_ = filepath.WalkDir(root, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == ".git" {
			return fs.SkipDir
		}
		return nil
	})
}

// Runs `concord check` as a test.

package concordtest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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
	// Timeout is the maximum time of the replay and of the search. Zero means no limit.
	Timeout time.Duration
	// Allow has the names of intended omissions, such as "no_view". Any other fails the test.
	Allow []string
	// AllowInconclusive lets a search that reaches a limit pass.
	AllowInconclusive bool
	// AllowWarnings lets a search pass despite harmless warnings and waived requirements.
	AllowWarnings bool
	// Args are further arguments of the search, such as "--bound", "crashes=2".
	Args []string
}

// Check checks the node that a command such as "go run ." starts, and logs the report of a pass.
// The test fails if a property is violated, if the check is inconclusive, or if it cannot run.
//
// It runs the program that the variable CONCORD_BIN names, or else `concord` in PATH.
func Check(t testing.TB, node string, options CheckOptions) {
	t.Helper()
	trackModuleFiles()
	common := []string{"--node=" + node}
	if options.Scenario != "" {
		common = append(common, "--scenario="+options.Scenario)
	}
	if options.Timeout != 0 {
		common = append(common, fmt.Sprintf("--timeout=%f", options.Timeout.Seconds()))
	}
	search := append([]string{"check"}, common...)
	// `go test` hides the log of a test that passes, so nobody would see a warning.
	if !options.AllowWarnings {
		search = append(search, "--strict")
	}
	for _, name := range options.Allow {
		search = append(search, "--allow="+name)
	}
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

// savedFolders returns the folders below Counterexamples that have any. A new counterexample moves
// an earlier one of its name to the subfolder `.replaced`.
func (options CheckOptions) savedFolders() []string {
	root := options.Counterexamples
	if !filepath.IsAbs(root) {
		root = filepath.Join(options.Dir, root)
	}
	var saved []string
	_ = fs.WalkDir(os.DirFS(root), ".", func(folder string, _ fs.DirEntry, _ error) error {
		if files, _ := fs.Glob(os.DirFS(filepath.Join(root, folder)), "*.json"); len(files) > 0 {
			saved = append(saved, filepath.Join(options.Counterexamples, folder))
		}
		return nil
	})
	return saved
}

func (options CheckOptions) run(t testing.TB, subject string, args []string) {
	t.Helper()
	const failed, inconclusive = 1, 3
	// A report has this line for each omission that is not allowed.
	omission := regexp.MustCompile(`(?m)^\s*not checked:`)
	program := "concord"
	if path := os.Getenv("CONCORD_BIN"); path != "" {
		program, _ = filepath.Abs(path)
	}
	command := exec.Command(program, args...)
	command.Dir = options.Dir
	command.Env = append(command.Environ(), "CONCORD_EXIT_WITH_PARENT=1")
	// The test runner reports a failure, which may also be an expected one.
	command.Env = append(command.Env, "GITHUB_ACTIONS=")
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
	case exit.ExitCode() == inconclusive && omission.MatchString(report):
		t.Fatalf("%s is inconclusive; exercise what was not checked, or name it in Allow\n%s", subject, report)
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
	// Unlike filepath.WalkDir, this also enters a root that is a symbolic link.
	_ = fs.WalkDir(os.DirFS(root), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == ".git" {
			return fs.SkipDir
		}
		return nil
	})
}

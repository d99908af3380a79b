package archtest

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"convoy/internal/test/testenv"
)

// tracked returns the lines of `git ls-files` with some flags. The folder may also have a user's photos
// and runs, which the tests of this file must not judge.
func tracked(t *testing.T, flags ...string) []string {
	t.Helper()
	if _, err := os.Stat(top + "/.git"); err != nil {
		t.Skip("the source is not a git checkout")
	}
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip(err)
	}
	out, err := exec.Command("git", append([]string{"-c", "safe.directory=*", "-C", top, "ls-files", "-z"}, flags...)...).Output()
	lines := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
	if err != nil || len(lines) < 100 {
		t.Fatalf("git lists %d files: %v", len(lines), err)
	}
	return lines
}

// refusedByWindows matches a path with a reserved character, a name that ends in a dot or a space, or
// the name of a device.
var refusedByWindows = regexp.MustCompile(`(?i)[<>:"|?*\\\x00-\x1f]|[. ](/|$)|(^|/)(con|prn|aux|nul|com\d|lpt\d)([./]|$)`)

func TestRefusedByWindows(t *testing.T) {
	for name, want := range map[string]bool{
		"nn/aux.go": true, "NUL": true, "com1/a.go": true, "a:b.txt": true, "a./b": true, "a ": true,
		"nn/auxiliary.go": false, "falcon/a.go": false, ".ci/run": false, "a b.txt": false,
	} {
		if refusedByWindows.MatchString(name) != want {
			t.Errorf("%q: want refused to be %t", name, want)
		}
	}
}

func TestFileNamesSuitEverySystem(t *testing.T) {
	files := tracked(t)
	for _, pair := range testenv.NameCollisions(files) {
		t.Errorf("macOS cannot tell %+q from %+q: rename one", pair[0], pair[1])
	}
	for _, file := range files {
		if refusedByWindows.MatchString(file) {
			t.Errorf("Windows refuses the name %q: rename it", file)
		}
	}
}

// TestEveryCheckoutHasTheSameBytes wants .gitattributes to override core.autocrlf for every file.
func TestEveryCheckoutHasTheSameBytes(t *testing.T) {
	for _, line := range tracked(t, "--eol") {
		endings, file, _ := strings.Cut(line, "\t")
		if !strings.Contains(endings, "attr/-text") && !strings.Contains(endings, "eol=lf") {
			t.Fatalf("Git for Windows may change the line endings of %s: give it eol=lf or -text in .gitattributes", file)
		}
	}
}

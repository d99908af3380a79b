//go:build long

package archtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Each target notes its share. One fails until the file bin/mended exists, and one never ends.
const releaseMakefile = `
note = echo $@ $(SHARE)/$(SHARES) >>bin/ran
good: ; @$(note)
bad: ; @$(note) && test -e bin/mended
hangs: ; @tail -f /dev/null
`

func TestTheReleaseCheckContinues(t *testing.T) {
	for _, program := range []string{"bash", "make", "git", "flock", "timeout"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	tools, err := filepath.Abs("../../tools")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	shell := func(script string) *exec.Cmd {
		c := exec.CommandContext(t.Context(), "bash", "-ec", script)
		c.Dir = dir
		c.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "ALL_SEEDS=", "MAKEFLAGS=", "TOOLS="+tools, "TEXT="+releaseMakefile)
		return c
	}
	const commit = "git add --all; git -c user.name=test -c user.email=test@localhost commit --quiet --message change"
	output(t, shell(`mkdir tools bin; cp "$TOOLS"/{parts,release-check}.sh tools; echo "$TEXT" >Makefile; echo bin >.gitignore; git init; `+commit))

	for _, step := range []struct {
		before, want string
		passes       bool
	}{
		{"true", "good 1/10 bad 1/10", false},
		{"true", "bad 1/10", false},
		{"touch new", "bad 1/10 good 1/10", false},
		{"touch bin/mended", "bad 1/10", true},
		{"true", "", true},
		{commit, "good 2/10 bad 2/10", true},
		{"export ALL_SEEDS=1", "good 0/1 bad 0/1", true},
	} {
		out, err := shell(step.before + "; : >bin/ran; bash tools/release-check.sh good:9m bad:9m").CombinedOutput()
		ran := strings.Join(strings.Fields(output(t, shell("cat bin/ran"))), " ")
		if ran != step.want || step.passes != (err == nil) {
			t.Fatalf("after %q it ran %q, want %q; %v\n%s", step.before, ran, step.want, err, out)
		}
	}
	for entry, want := range map[string]string{"hangs:1s": "its limit of 1s", "good": "want a target and its time limit"} {
		if out, err := shell("bash tools/release-check.sh " + entry).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v, want a failure with %q\n%s", entry, err, want, out)
		}
	}
}

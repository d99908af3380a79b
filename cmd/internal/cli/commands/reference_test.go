package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// TestReferenceIsCurrent compares the generated pages of docs/reference with the programs' help.
func TestReferenceIsCurrent(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	// Naming the generator's files keeps the tools module and its dependencies out of this test.
	// It also makes them inputs of Go's test cache.
	sources, err := filepath.Glob("../../../../tools/man/*.go")
	must(t, err)
	sources = slices.DeleteFunc(sources, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
	bin, fresh := testenv.BuildPrograms(t), t.TempDir()
	args := slices.Concat([]string{"run"}, sources, []string{"markdown", fresh, filepath.Join(bin, "coordinator"), filepath.Join(bin, "worker")})
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Fatalf("tools/man: %v\n%s", err, out)
	}
	for _, name := range []string{"commands.md", "job-keys.md"} {
		want, err := os.ReadFile(filepath.Join(fresh, name))
		must(t, err)
		got, err := os.ReadFile(filepath.Join("../../../../docs/reference", name))
		if err != nil || strings.ReplaceAll(string(got), "\r\n", "\n") != string(want) {
			t.Errorf("docs/reference/%s is stale or missing: run `make reference` and commit the result", name)
		}
	}
}

var (
	referenceHeading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	referenceRow     = regexp.MustCompile("(?m)^\\| `(?:-\\w, )?(--[\\w-]+)")
	referenceLink    = regexp.MustCompile(`\[([^]]+)\]\(#[\w-]+\)(?: (only|except) ([^;]*))?`)
)

// TestReferenceHasEveryFlag follows each command's links to the shared flags, as a reader does.
func TestReferenceHasEveryFlag(t *testing.T) {
	content, err := os.ReadFile("../../../../docs/reference/commands.md")
	must(t, err)
	text := strings.ReplaceAll(string(content), "\r\n", "\n")
	sections, bodies := map[string]string{}, referenceHeading.Split(text, -1)
	for i, h := range referenceHeading.FindAllStringSubmatch(text, -1) {
		sections[h[1]] = bodies[i+1]
	}
	described := func(heading string) (names []string) {
		for _, m := range referenceRow.FindAllStringSubmatch(sections[heading], -1) {
			names = append(names, m[1])
		}
		return names
	}
	eachHelp(t, func(c *cobra.Command) {
		got := described(c.CommandPath())
		_, links, _ := strings.Cut(sections[c.CommandPath()], "\nShared flags: ")
		for _, m := range referenceLink.FindAllStringSubmatch(links, -1) {
			for _, name := range described(m[1] + " flags") {
				if named := strings.Contains(m[3], "`"+name+"`"); named == (m[2] == "only") {
					got = append(got, name)
				}
			}
		}
		want := flagsIn(helpOf(t, 80, c.CommandPath()+" --help"))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("docs/reference/commands.md gives %s the flags %v, want %v: run `make reference`", c.CommandPath(), got, want)
		}
	})
}

package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// TestMain lets the test's program stand in for `go test`: it fails the package b, and passes others.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "stand-in" {
		os.Exit(m.Run())
	}
	for i, dir := range os.Args[2:] {
		verdict := map[bool]string{false: "ok  ", true: "FAIL"}[dir == "./b"]
		fmt.Printf("%s\tconvoy/%s\t%d.5s\n", verdict, dir[2:], i)
	}
	if slices.Contains(os.Args, "./b") {
		os.Exit(1)
	}
}

func module() map[string]string {
	return map[string]string{
		"go.mod": "", "README.md": "", "docs/page.md": "", "deploy/compose.yml": "", "tools/x/x_test.go": "",
		"a/a.go": `"../docs"`, "a/a_test.go": "", "a/static/style.css": "", "a/testdata/x.go": "",
		"b/b.go": `import "convoy/a"`, "b/b_test.go": `"../docs/%s.md", "../../outside"`,
		"c/c_test.go":          `import "convoy/internal/test/h"`,
		"d/d_test.go":          `Join("..", "..")`,
		"cmd/p/main.go":        `import "convoy/b"`,
		"internal/test/h/h.go": `Command("go", "build", "convoy/cmd/p"); Open("../deploy")`, "internal/test/h/testdata/x": "",
	}
}

func loader(files map[string]string) func() (*tree, error) {
	return func() (*tree, error) {
		contents := fstest.MapFS{}
		for name, text := range files {
			contents[name] = &fstest.MapFile{Data: []byte(text)}
		}
		return readTree(contents, append(slices.Collect(maps.Keys(files)), "deleted.go"))
	}
}

func TestAChangeReachesWhatDependsOnIt(t *testing.T) {
	inputs := func(files map[string]string) map[string]hash {
		tests, err := check{packages: []string{"./..."}, load: loader(files)}.inputs()
		script, other := check{reads: []string{"README.md", "b", "deploy", "tools/x"}, load: loader(files)}.inputs()
		if err := errors.Join(err, other); err != nil {
			t.Fatal(err)
		}
		tests["script"] = script[wholeCommand]
		return tests
	}
	before := inputs(module())
	for file, want := range map[string]string{
		"go.mod":                     "./a ./b ./c ./d",
		"a/a.go":                     "./a ./b ./c ./d",
		"a/new_arm64.s":              "./a ./b ./c ./d",
		"a/static/style.css":         "./a ./b ./c ./d",
		"a/a_test.go":                "./a ./d",
		"a/testdata/x.go":            "./a ./d",
		"b/b.go":                     "./b ./c ./d script",
		"b/b_test.go":                "./b ./d",
		"cmd/p/main.go":              "./c ./d",
		"internal/test/h/testdata/x": "./c ./d",
		"deploy/compose.yml":         "./c ./d script",
		"docs/page.md":               "./b ./d",
		"README.md":                  "./d script",
		"tools/x/x_test.go":          "./d script",
	} {
		files := module()
		files[file] += " "
		after := inputs(files)
		changed := slices.DeleteFunc(slices.Sorted(maps.Keys(after)), func(unit string) bool { return before[unit] == after[unit] })
		if got := strings.Join(changed, " "); got != want {
			t.Errorf("%s changes the inputs of %q, want %q", file, got, want)
		}
	}
}

func TestAMovedInputIsNoticed(t *testing.T) {
	if _, err := (check{reads: []string{"moved"}, load: loader(module())}).inputs(); err == nil {
		t.Error("a script may name an input that does not exist")
	}
}

func TestOnlyWhatHasPassedIsSkipped(t *testing.T) {
	files := module()
	c := check{
		name: "race", command: []string{os.Args[0], "stand-in"}, packages: []string{"./a", "./b"},
		skipUnchanged: true, passed: passes{dir: t.TempDir()}, load: loader(files),
	}
	expect := func(when, want string, fails bool) {
		t.Helper()
		var out strings.Builder
		c.out = &out
		if err := c.run(); out.String() != want || fails != (err != nil) {
			t.Errorf("%s: %v after\n%swant\n%s", when, err, &out, want)
		}
	}
	const passes = "ok  \tconvoy/a\t0.5s\n"
	expect("at first", passes+"FAIL\tconvoy/b\t1.5s\n\nThe slowest packages:\n    1.5 s  b\n    0.5 s  a\n", true)
	expect("again", "SKIPPED: 1 of 2 packages of race, which have passed with the same inputs\nFAIL\tconvoy/b\t0.5s\n", true)
	c.packages = []string{"./a/..."}
	expect("without b", "SKIPPED: race, which has passed with the same inputs\n", false)
	c.passed.configuration = "another"
	expect("in another configuration", passes, false)
	c.skipUnchanged = false
	expect("unasked", passes, false)

	c.skipUnchanged, files["a/a.go"] = true, "first"
	c.load = func() (*tree, error) {
		defer func() { files["a/a.go"] = "second" }()
		return loader(files)()
	}
	expect("while a file is edited", passes, false)
	files["a/a.go"], c.load = "first", loader(files)
	expect("after the edit is undone", passes, false)
	c.packages = []string{"./cmd/p"}
	expect("without tests", "", true)
}

func TestDataCountsByItsFiles(t *testing.T) {
	with := func(content string, more ...string) string {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "images"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		settings, err := settingsIn(append(more, "MNIST_DIR="+dir))
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(settings)
	}
	if with("a") != with("a", "TEST_BIN=bin", "XDG_RUNTIME_DIR=/none") {
		t.Error("the place of the data or of the programs matters")
	}
	if with("a") == with("ab") || with("a") == with("a", "TEST_LONG=1") {
		t.Error("other data or another setting does not matter")
	}
}

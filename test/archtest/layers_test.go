package archtest

import (
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// floors is the table under "## Layers" in ARCHITECTURE.md: the row of each folder, with 0 at the top.
type floors map[string]int

// TestLayers keeps the table true: a package imports only from its own folder of the table, and
// from those in lower rows.
func TestLayers(t *testing.T) {
	text, err := os.ReadFile(top + "/ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	table, err := parseFloors(string(text))
	if err != nil {
		t.Fatal(err)
	}
	imports, err := importsOf(top)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range table.violations(imports) {
		t.Error(v)
	}
}

// parseFloors reads the folders in the table's first column.
func parseFloors(text string) (floors, error) {
	_, section, _ := strings.Cut(text, "\n## Layers\n")
	section, _, _ = strings.Cut(section, "\n## ")
	table := floors{}
	for i, row := range regexp.MustCompile("(?m)^\\| (`[^|]*)").FindAllStringSubmatch(section, -1) {
		for _, name := range strings.Fields(strings.NewReplacer("`", "", ",", "").Replace(row[1])) {
			if _, twice := table[name]; twice {
				return nil, fmt.Errorf("%s stands in the table twice", name)
			}
			table[name] = i
		}
	}
	if len(table) == 0 {
		return nil, errors.New("ARCHITECTURE.md has no table under ## Layers")
	}
	return table, nil
}

// folderOf returns the longest folder of the table that contains pkg, or else pkg's top-level folder.
func (f floors) folderOf(pkg string) string {
	for {
		if _, listed := f[pkg]; listed || !strings.Contains(pkg, "/") {
			return pkg
		}
		pkg = path.Dir(pkg)
	}
}

// forTests reports whether pkg is in a folder called test, at the top or below a package.
func forTests(pkg string) bool { return strings.Contains("/"+pkg, "/test/") }

// violations lists the imports that do not point down, and the folders that the table lacks or invents.
func (f floors) violations(imports map[string][]string) (found []string) {
	say := func(format string, args ...any) { found = append(found, fmt.Sprintf(format, args...)) }
	exists := map[string]bool{}
	for _, pkg := range slices.Sorted(maps.Keys(imports)) {
		from := f.folderOf(pkg)
		exists[from] = true
		if _, listed := f[from]; !listed {
			say("package %s is not in the table: give %s a row", pkg, from)
			continue
		}
		for _, imported := range imports[pkg] {
			to := f.folderOf(imported)
			if forTests(imported) && !forTests(pkg) {
				say("%s imports %s, which is for tests", pkg, imported)
			} else if to != from && f[to] <= f[from] {
				say("%s imports %s, which is not below it", pkg, imported)
			}
		}
	}
	for _, folder := range slices.Sorted(maps.Keys(f)) {
		if !exists[folder] {
			say("the table has %s, which does not exist", folder)
		}
	}
	return found
}

// importsOf lists for each package under root which of the module's packages
// its files import, tests left out, for all operating systems and build tags.
func importsOf(root string) (map[string][]string, error) {
	imports := map[string][]string{}
	err := filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return skipForeign(root, file, d.Name())
		}
		if !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return nil
		}
		rel, err := filepath.Rel(root, filepath.Dir(file))
		if err != nil {
			return err
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		pkg := filepath.ToSlash(rel)
		if imports[pkg] == nil {
			imports[pkg] = []string{}
		}
		for _, i := range parsed.Imports {
			name, err := strconv.Unquote(i.Path.Value)
			if err != nil {
				return err
			}
			if inside, ok := strings.CutPrefix(name, "convoy/"); ok && !slices.Contains(imports[pkg], inside) {
				imports[pkg] = append(imports[pkg], inside)
			}
		}
		return nil
	})
	return imports, err
}

// skipForeign leaves out folders that are not the module's packages.
func skipForeign(root, folder, name string) error {
	if folder == root {
		return nil
	}
	_, err := os.Stat(filepath.Join(folder, "go.mod"))
	if err == nil || name == "testdata" || strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") {
		return filepath.SkipDir
	}
	return nil
}

// A table of its own shows that each kind of violation is seen.
func TestViolationsAreSeen(t *testing.T) {
	table, err := parseFloors("# A\n\n## Layers\n\n| folders | have |\n|---|---|\n| `a`, `b` | `x` |\n| `c` | |\n| `internal`, `e` | |\n\n## More\n\n| `y` | |\n")
	if err != nil {
		t.Fatal(err)
	}
	got := table.violations(map[string][]string{
		"a": {"b", "c"}, "b": {"b/sub", "internal/test/t"}, "b/sub": {"b", "internal/d"},
		"c": {"b/sub"}, "g": {}, "internal/test/t": {"c", "internal/test/u"},
	})
	want := []string{
		"a imports b, which is not below it",
		"b imports internal/test/t, which is for tests",
		"c imports b/sub, which is not below it",
		"package g is not in the table: give g a row",
		"internal/test/t imports c, which is not below it",
		"the table has e, which does not exist",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if _, err := parseFloors("# A\n"); err == nil {
		t.Error("a file without a table is accepted")
	}
}

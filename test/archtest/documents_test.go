package archtest

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const top = "../.."

// TestEachPackageIsExplained wants a doc comment in each package, because ARCHITECTURE.md
// does not list them.
func TestEachPackageIsExplained(t *testing.T) {
	imports, err := importsOf(top)
	if err != nil {
		t.Fatal(err)
	}
	for pkg := range imports {
		files, err := filepath.Glob(filepath.Join(top, pkg, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(files, func(file string) bool {
			parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.PackageClauseOnly|parser.ParseComments)
			return err == nil && parsed.Doc != nil
		}) {
			t.Errorf("package %s has no doc comment", pkg)
		}
	}
}

// sourcePath matches a path of this repository in backquotes.
var sourcePath = regexp.MustCompile("`((?:internal|cmd|ps|bench|tools|cluster|client|checkpoint|job|nn|weights)/[\\w./-]+|[\\w/-]+/[\\w-]+\\.go)`")

// TestNamedSourcesExist checks the packages and source files that Markdown pages name, from the
// top or from the page's folder.
func TestNamedSourcesExist(t *testing.T) {
	named, tree := 0, os.DirFS(top)
	exists := func(name string) bool {
		_, err := fs.Stat(tree, path.Clean(name))
		return err == nil
	}
	err := fs.WalkDir(tree, ".", func(page string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (page == ".git" || page == "bin" || page == "dist") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(page, ".md") {
			return err
		}
		text, err := fs.ReadFile(tree, page)
		for _, m := range sourcePath.FindAllStringSubmatch(string(text), -1) {
			if named++; !exists(m[1]) && !exists(path.Join(path.Dir(page), m[1])) {
				t.Errorf("%s names %s, which does not exist", page, m[1])
			}
		}
		return err
	})
	if err != nil || named < 50 {
		t.Errorf("%d paths were found: %v", named, err)
	}
}

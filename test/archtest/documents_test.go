package archtest

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const top = "../.."

// TestArchitectureIsAnOverview keeps the page short enough to read in one go. It counts as wc -w does.
func TestArchitectureIsAnOverview(t *testing.T) {
	const maxWords = 3000
	text, err := os.ReadFile(top + "/ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	if words := len(strings.Fields(string(text))); words > maxWords {
		t.Errorf("ARCHITECTURE.md has %d words, want at most %d: move details to their packages' doc comments", words, maxWords)
	}
}

// TestEachPackageIsExplained wants a doc comment in each package, because ARCHITECTURE.md
// does not list them.
func TestEachPackageIsExplained(t *testing.T) {
	for pkg, doc := range packageDocs(t) {
		if doc == "" {
			t.Errorf("package %s has no doc comment", pkg)
		}
	}
}

// packageDocs returns the doc comment of each package, by its folder.
func packageDocs(t *testing.T) map[string]string {
	t.Helper()
	imports, err := importsOf(top)
	if err != nil {
		t.Fatal(err)
	}
	docs := map[string]string{}
	for pkg := range imports {
		files, err := filepath.Glob(filepath.Join(top, pkg, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.PackageClauseOnly|parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			docs[pkg] += parsed.Doc.Text()
		}
	}
	return docs
}

// exists reports whether the repository has a path.
func exists(name string) bool {
	_, err := fs.Stat(os.DirFS(top), path.Clean(name))
	return err == nil
}

// goFile matches the name or path of a Go file, but no pattern such as plan_*.go.
var goFile = regexp.MustCompile(`[\w/-]+\.go\b`)

// TestFilesInPackageDocsExist checks the Go files that doc comments name, from the top or from the
// package's folder.
func TestFilesInPackageDocsExist(t *testing.T) {
	named := 0
	for pkg, doc := range packageDocs(t) {
		for _, name := range goFile.FindAllString(doc, -1) {
			if named++; !exists(name) && !exists(path.Join(pkg, name)) {
				t.Errorf("the doc comment of %s names %s, which does not exist", pkg, name)
			}
		}
	}
	if named < 50 {
		t.Errorf("only %d files were found", named)
	}
}

// sourcePath matches a path of this repository in backquotes.
var sourcePath = regexp.MustCompile("`((?:internal|cmd|lab|ps|bench|tools|cluster|client|checkpoint|job|nn|weights)/[\\w./-]+|[\\w/-]+/[\\w-]+\\.go)`")

// TestNamedSourcesExist checks the packages and source files that Markdown pages name, from the
// top or from the page's folder.
func TestNamedSourcesExist(t *testing.T) {
	named, tree := 0, os.DirFS(top)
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
	if err != nil || named < 20 {
		t.Errorf("%d paths were found: %v", named, err)
	}
}

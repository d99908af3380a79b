package main

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"strings"
)

// longTags are the build tags that `make test-long` sets.
var longTags = []string{"long", "generator"}

// module parses the packages of the checkout when they are first needed.
type module struct {
	files    fs.FS
	packages map[string]*pkg // by folder
}

type pkg struct {
	dir         string
	code, tests uses
	testImports map[string]string // the folders of the module's packages, by their names in the test files
}

func newModule(files fs.FS) *module { return &module{files: files, packages: map[string]*pkg{}} }

// findAll returns the names of a rule's tests in each folder that has some.
func (m *module) findAll(r rule) (map[string][]string, error) {
	found := map[string][]string{}
	return found, fs.WalkDir(m.files, ".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || dir == "." {
			return err
		}
		_, err = fs.Stat(m.files, dir+"/go.mod")
		if otherModule := err == nil; otherModule || entry.Name() == "testdata" || strings.HasPrefix(entry.Name(), ".") {
			return fs.SkipDir
		}
		tests, err := m.find(r, dir)
		if len(tests) > 0 {
			found[dir] = tests
		}
		return err
	})
}

func (m *module) find(r rule, dir string) ([]string, error) {
	p, err := m.load(dir)
	if err != nil {
		return nil, err
	}
	return r(m, p)
}

func (m *module) load(dir string) (*pkg, error) {
	if p := m.packages[dir]; p != nil {
		return p, nil
	}
	entries, err := fs.ReadDir(m.files, dir)
	if err != nil {
		return nil, err
	}
	p := &pkg{dir: dir, code: uses{}, tests: uses{}, testImports: map[string]string{}}
	for _, entry := range entries {
		if path.Ext(entry.Name()) != ".go" {
			continue
		}
		if err := m.addFile(p, path.Join(dir, entry.Name())); err != nil {
			return nil, err
		}
	}
	m.packages[dir] = p
	return p, nil
}

func (m *module) addFile(p *pkg, name string) error {
	if built, err := m.builds(name, longTags); !built {
		return err
	}
	source, err := fs.ReadFile(m.files, name)
	if err != nil {
		return err
	}
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	if !strings.HasSuffix(name, "_test.go") {
		p.code.add(file)
		return nil
	}
	p.addTestImports(file)
	quick, err := m.builds(name, nil)
	if quick {
		p.tests.add(file)
	} else {
		p.tests.add(file, taggedLong)
	}
	return err
}

// builds reports whether the go command compiles a file on this system with these tags.
func (m *module) builds(name string, tags []string) (bool, error) {
	context := build.Default
	context.BuildTags = tags
	context.JoinPath = path.Join
	context.OpenFile = func(name string) (io.ReadCloser, error) { return m.files.Open(name) }
	return context.MatchFile(path.Split(name))
}

func (p *pkg) addTestImports(file *ast.File) {
	for _, spec := range file.Imports {
		dir, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "convoy/")
		if !ours {
			continue
		}
		name := path.Base(dir)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		p.testImports[name] = dir
	}
}

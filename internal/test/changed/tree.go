package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"go/scanner"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
)

const (
	modulePrefix = "convoy/"
	// developerTools is another module. Its tests are checks of their own.
	developerTools = "tools"
)

type hash = [sha256.Size]byte

// tree has the checkout's files. It ignores build tags, so it may find too many inputs, but never too few.
type tree struct {
	sums     map[string]hash // by file
	packages map[string]*pkg // by folder
}

// pkg has the string literals of a package's code and of its tests. They include its imports,
// and the programs that it builds.
type pkg struct {
	code, tests []string
	hasTests    bool
}

// checkout reads the files that git tracks, or would track.
func checkout() (*tree, error) {
	list, err := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		return nil, fmt.Errorf("git ls-files: %w: run this in a clone", err)
	}
	return readTree(os.DirFS("."), strings.Split(strings.TrimSuffix(string(list), "\x00"), "\x00"))
}

func readTree(files fs.FS, names []string) (*tree, error) {
	t := &tree{sums: map[string]hash{}, packages: map[string]*pkg{}}
	for _, name := range names {
		content, err := fs.ReadFile(files, name)
		if errors.Is(err, fs.ErrNotExist) { // deleted, but not yet committed
			continue
		} else if err != nil {
			return nil, err
		}
		t.sums[name] = sha256.Sum256(content)
		if path.Ext(name) != ".go" || isTestdata(name) || within(name, developerTools) {
			continue
		}
		p := t.packages[path.Dir(name)]
		if p == nil {
			p = &pkg{}
			t.packages[path.Dir(name)] = p
		}
		if isTest(name) {
			p.tests, p.hasTests = append(p.tests, literals(content)...), true
		} else {
			p.code = append(p.code, literals(content)...)
		}
	}
	return t, nil
}

// literals returns the strings of a Go file that name a package of the module, or a path above its folder.
func literals(source []byte) (found []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	for _, kind, quoted := s.Scan(); kind != token.EOF; _, kind, quoted = s.Scan() {
		text, err := strconv.Unquote(quoted)
		if err == nil && (strings.HasPrefix(text, modulePrefix) || within(text, "..")) {
			found = append(found, text)
		}
	}
	return found
}

func within(name, dir string) bool { return dir == "." || strings.HasPrefix(name+"/", dir+"/") }
func isTest(name string) bool      { return strings.HasSuffix(name, "_test.go") }
func isTestdata(name string) bool  { return strings.Contains("/"+name, "/testdata/") }
func isHelper(dir string) bool     { return strings.Contains("/"+dir, "/test/") }

// tested returns the folders with tests that a pattern of the go command matches.
func (t *tree) tested(pattern string) (dirs []string) {
	root, recursive := strings.CutSuffix(pattern, "/...")
	for dir, p := range t.packages {
		if matches := dir == path.Clean(root) || recursive && within(dir, path.Clean(root)); matches && p.hasTests {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// ofPaths hashes the inputs of a script: the files and folders that it names, without the module's tests.
func (t *tree) ofPaths(paths []string) (hash, error) {
	for _, name := range paths {
		if !t.exists(name) {
			return hash{}, fmt.Errorf("its input %s does not exist: correct the Makefile", name)
		}
	}
	return t.sum(wholeCommand, func(name string) bool {
		moduleTest := isTest(name) && !within(name, developerTools)
		return withinAny(name, paths) && !moduleTest
	}), nil
}

// ofTests hashes the inputs of a package's tests: its own files, the code that they import or start,
// and the paths above its folder that they or their helpers name.
func (t *tree) ofTests(dir string) hash {
	used := map[string]bool{}
	t.follow(append([]string{modulePrefix + dir}, t.packages[dir].tests...), used)
	named := slices.Clone(t.packages[dir].tests)
	for other := range used {
		if isHelper(other) {
			named = append(named, t.packages[other].code...)
		}
	}
	reads := append(t.resolve(dir, named), "go.mod", "go.sum")
	return t.sum(dir, func(name string) bool {
		switch owner := t.owner(name); {
		case owner == dir || withinAny(name, reads):
			return true
		case isTestdata(name):
			return used[owner] && isHelper(owner)
		default:
			return used[owner] && !isTest(name)
		}
	})
}

// follow marks the packages that some literals name, and all that these need.
func (t *tree) follow(literals []string, used map[string]bool) {
	for _, literal := range literals {
		dir := strings.TrimPrefix(literal, modulePrefix)
		if p := t.packages[dir]; p != nil && !used[dir] {
			used[dir] = true
			t.follow(p.code, used)
		}
	}
}

// resolve returns the files and folders to which relative paths lead from dir. Of a pattern or an
// incomplete path it takes the part that exists. A lone ".." may be joined with more of its kind.
func (t *tree) resolve(dir string, literals []string) (paths []string) {
	for _, literal := range literals {
		if literal == ".." {
			return []string{"."}
		}
		if target := path.Join(dir, literal); within(literal, "..") && !within(target, "..") {
			for !t.exists(target) {
				target = path.Dir(target)
			}
			paths = append(paths, target)
		}
	}
	return paths
}

func (t *tree) exists(target string) bool {
	for name := range t.sums {
		if within(name, target) {
			return true
		}
	}
	return false
}

// owner returns the nearest package above a file, or ".".
func (t *tree) owner(name string) string {
	dir := path.Dir(name)
	for dir != "." && t.packages[dir] == nil {
		dir = path.Dir(dir)
	}
	return dir
}

func withinAny(name string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return within(name, dir) })
}

func (t *tree) sum(unit string, isInput func(name string) bool) hash {
	list := fmt.Appendln(nil, unit)
	for _, name := range slices.Sorted(maps.Keys(t.sums)) {
		if isInput(name) {
			list = fmt.Appendf(list, "%s %x\n", name, t.sums[name])
		}
	}
	return sha256.Sum256(list)
}

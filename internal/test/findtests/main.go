// Findtests finds the tests of a check by a rule, so that no list of packages can become stale.
//
//	findtests RULE                       prints the packages that have such tests
//	go test -exec "findtests RULE" ...   runs only these tests
//
// The rules are long, large and race. They compare names, not types, so they may select too many tests.
package main

import (
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 2 || rules[os.Args[1]] == nil {
		log.Fatal("usage: findtests long|large|race [TEST-PROGRAM FLAG...]")
	}
	if err := run(rules[os.Args[1]], os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

func run(find rule, program []string) error {
	top, dir, err := locate()
	if err != nil {
		return err
	}
	m := newModule(os.DirFS(top))
	if len(program) == 0 {
		found, err := m.findAll(find)
		if err != nil {
			return err
		}
		for _, dir := range slices.Sorted(maps.Keys(found)) {
			fmt.Println("./" + dir)
		}
		return nil
	}
	// `go test` starts this in the package's folder. A -run of its own comes later, and so wins.
	names, err := m.find(find, dir)
	if err != nil {
		return err
	}
	selection := "-test.run=^(" + strings.Join(names, "|") + ")$"
	tests := exec.Command(program[0], append([]string{selection}, program[1:]...)...)
	tests.Stdout, tests.Stderr = os.Stdout, os.Stderr
	return tests.Run()
}

// locate returns the module's folder, and the path from there to the working directory.
func locate() (top, dir string, err error) {
	here, err := os.Getwd()
	if err != nil {
		return "", "", err
	}
	for top = here; top != filepath.Dir(top); top = filepath.Dir(top) {
		if _, err := os.Stat(filepath.Join(top, "go.mod")); err == nil {
			dir, err = filepath.Rel(top, here)
			return top, filepath.ToSlash(dir), err
		}
	}
	return "", "", fmt.Errorf("%s is not in a Go module: run this in the checkout", here)
}

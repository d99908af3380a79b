// Command changed runs a check from the top of the checkout, and remembers with which inputs it
// passed. If SKIP_UNCHANGED is set, it leaves out what has passed with the same inputs, and says so.
//
//	changed -packages "./a ./b/..." NAME go test FLAG...
//	changed -reads "README.md python" NAME COMMAND...
//
// The first form decides for each package, appends the packages to the command, and ends with the
// slowest. The second decides for the whole command. tree.go says what their inputs are.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// wholeCommand is the only unit of a check that has no packages.
const wholeCommand = ""

// check is a command, and the units of it that can be left out: its packages, or wholeCommand.
type check struct {
	name            string
	command         []string
	packages, reads []string
	skipUnchanged   bool
	passed          passes
	load            func() (*tree, error)
	out             io.Writer
}

func main() {
	log.SetFlags(0)
	packages := flag.String("packages", "", "the packages that the command tests")
	reads := flag.String("reads", "", "the files and folders whose change repeats the command")
	flag.Parse()
	if flag.NArg() < 2 || (*packages == "") == (*reads == "") {
		log.Fatal("usage: changed {-packages LIST | -reads LIST} NAME COMMAND...")
	}
	c := check{
		name: flag.Arg(0), command: flag.Args()[1:], packages: strings.Fields(*packages), reads: strings.Fields(*reads),
		skipUnchanged: os.Getenv("SKIP_UNCHANGED") != "", load: checkout, out: os.Stdout,
	}
	var err error
	if c.passed, err = openPasses(c.command); err == nil {
		err = c.run()
	}
	if err != nil {
		log.Fatalf("%s: %v", c.name, err)
	}
}

func (c check) run() error {
	before, err := c.inputs()
	if err != nil {
		return err
	}
	due := slices.Sorted(maps.Keys(before))
	if c.skipUnchanged {
		due = slices.DeleteFunc(due, func(unit string) bool { return c.passed.has(before[unit]) })
	}
	if _, err := io.WriteString(c.out, skipped(c.name, len(before), len(due))); err != nil || len(due) == 0 {
		return err
	}
	good, failure := c.execute(due)
	after, err := c.inputs()
	if err != nil {
		return errors.Join(failure, err)
	}
	for _, unit := range due {
		if !slices.Contains(good, unit) {
			failure = errors.Join(failure, c.passed.remove(before[unit]))
		} else if before[unit] == after[unit] { // otherwise it is unknown which files were tested
			failure = errors.Join(failure, c.passed.add(before[unit]))
		}
	}
	return failure
}

// inputs returns the hash of each unit's files.
func (c check) inputs() (map[string]hash, error) {
	t, err := c.load()
	if err != nil {
		return nil, err
	}
	if len(c.packages) == 0 {
		sum, err := t.ofPaths(c.reads)
		return map[string]hash{wholeCommand: sum}, err
	}
	inputs := map[string]hash{}
	for _, pattern := range c.packages {
		dirs := t.tested(pattern)
		if len(dirs) == 0 {
			return nil, fmt.Errorf("%s has no tests", pattern)
		}
		for _, dir := range dirs {
			inputs["./"+dir] = t.ofTests(dir)
		}
	}
	return inputs, nil
}

// execute runs the command, and returns the units that have passed.
func (c check) execute(units []string) (good []string, err error) {
	var output bytes.Buffer
	command := exec.Command(c.command[0], c.command[1:]...)
	command.Stdout, command.Stderr = io.MultiWriter(c.out, &output), os.Stderr
	if len(c.packages) == 0 {
		command.Stdout = c.out
		if err := command.Run(); err != nil {
			return nil, err
		}
		return units, nil
	}
	command.Args = append(command.Args, units...)
	failure := command.Run()
	results := parseResults(output.String())
	for _, r := range results {
		if r.passed {
			good = append(good, "./"+r.dir)
		}
	}
	_, err = io.WriteString(c.out, slowest(results))
	return good, errors.Join(failure, err)
}

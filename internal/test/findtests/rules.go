package main

import (
	"fmt"
	"slices"

	"convoy/internal/lists"
)

// A rule returns the tests of a package that belong to a check.
type rule func(*module, *pkg) ([]string, error)

var rules = map[string]rule{
	// `make test-long`: the tests that do more with TEST_LONG, TEST_HUB or real data.
	"long": switchedBy("skip.Full", "skip.Long", "skip.Case", "skip.Offline", "golden.Dir", "golden.Each", dataVariable, taggedLong),
	// `make test-large`: the tests that do more with TEST_LARGE.
	"large": switchedBy("skip.Large"),
	// `make race`
	"race": concurrent,
}

// switchedBy finds the tests that reach a switch, by which a test learns that it may do more. It
// rejects a switch outside of test files, where its tests would not be found.
func switchedBy(switches ...string) rule {
	return func(_ *module, p *pkg) ([]string, error) {
		for _, s := range switches {
			if s != dataVariable && p.code.mention(s) {
				return nil, fmt.Errorf("%s calls %s: move the call into a test file", p.dir, s)
			}
		}
		return p.tests.reaching(switches...), nil
	}
}

// concurrent finds all tests of a package whose code starts goroutines. If such a package has no
// tests, it finds the tests elsewhere that name it. It also finds each test that starts goroutines
// itself, which is how a package with locks is tested. It does not follow a test's helpers, through
// which every test of a command would count. Files for the long tier are left out,
// unless they have all tests of a package that starts goroutines.
func concurrent(m *module, p *pkg) ([]string, error) {
	starters := []string{goroutine}
	for name, dir := range p.testImports {
		imported, err := m.load(dir)
		if err != nil {
			return nil, err
		}
		if len(imported.tests) == 0 && imported.code.mention(goroutine) {
			starters = append(starters, name+".")
		}
	}
	found := p.tests.naming(starters...)
	isQuick := func(test string) bool { return !slices.Contains(p.tests[test], taggedLong) }
	if p.code.mention(goroutine) {
		found = p.tests.all()
		if !slices.ContainsFunc(found, isQuick) {
			return found, nil
		}
	}
	return lists.Where(found, isQuick), nil
}

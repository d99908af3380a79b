package main

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

func moduleOf(sources map[string]string) *module {
	files := fstest.MapFS{}
	for name, source := range sources {
		if !strings.HasPrefix(source, "//go:build") {
			source = "package p; " + source
		}
		files[name] = &fstest.MapFile{Data: []byte(source)}
	}
	return newModule(files)
}

func expect(t *testing.T, rule string, sources map[string]string, want string) {
	t.Helper()
	if got, err := moduleOf(sources).findAll(rules[rule]); fmt.Sprint(got) != want || err != nil {
		t.Errorf("%s: got %q, %v, want %q", rule, got, err, want)
	}
}

func TestTiers(t *testing.T) {
	sources := map[string]string{
		"a/a_test.go":     "func TestShort() { loop() }; func TestDirect() { skip.Long(t) }; func TestByMethod() { s.run() }",
		"a/b_test.go":     "var seeds = sizes[skip.Full()]; func (story) run() { use(seeds) }; func loop() { loop() }",
		"b/b_test.go":     "func TestPlain() {}; func TestHuge() { skip.Large(t) }",
		"c/c_test.go":     `func TestMain() { os.Getenv("MNIST_DIR") }; func TestAll() {}`,
		"e/e_test.go":     "//go:build long\n\npackage p; func TestTagged() {}",
		"f/f_test.go":     "//go:build released\n\npackage p; func TestOfAnotherCheck() { skip.Long(t) }",
		"tools/go.mod":    "",
		"tools/t_test.go": "func TestOfAnotherModule() { skip.Long(t) }",
	}
	expect(t, "long", sources, "map[a:[TestByMethod TestDirect] c:[TestAll] e:[TestTagged]]")
	expect(t, "large", sources, "map[b:[TestHuge]]")
	sources["d/d.go"] = "func Start() { skip.Long(t) }"
	if _, err := moduleOf(sources).findAll(rules["long"]); err == nil {
		t.Error("a switch outside of test files is accepted")
	}
}

func TestTheRaceDetectorFollowsGoroutines(t *testing.T) {
	expect(t, "race", map[string]string{
		"server/s.go":       "func Run() { go serve() }",
		"server/s_test.go":  "func TestAny() {}",
		"server/l_test.go":  "//go:build long\n\npackage p; func TestTagged() {}",
		"tool/t.go":         "func Run() { go serve() }",
		"tool/t_test.go":    "//go:build long\n\npackage p; func TestOnlyTagged() {}",
		"pool/p.go":         "func Run() { p.group.Go(work) }",
		"pure/p.go":         "func Add() {}",
		"user/u_test.go":    `import (q "convoy/pool"; "convoy/pure"); func TestPool() { q.Run() }; func TestPure() { pure.Add() }`,
		"client/c_test.go":  `import "convoy/server"; func TestServerHasItsOwn() { server.Run() }`,
		"counter/c_test.go": "func TestShared() { go count() }; func TestOne() { count() }",
	}, "map[counter:[TestShared] server:[TestAny] tool:[TestOnlyTagged] user:[TestPool]]")
}

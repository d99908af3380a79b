package main

import (
	"fmt"
	"testing"
	"testing/fstest"
)

func TestSelection(t *testing.T) {
	module := fstest.MapFS{}
	for name, source := range map[string]string{
		"a/a_test.go":     "func TestShort() { loop() }; func TestDirect() { skip.Long(t) }; func TestByMethod() { s.run() }",
		"a/b_test.go":     "var seeds = sizes[skip.Full()]; func (story) run() { use(seeds) }; func loop() { loop() }",
		"b/b_test.go":     "func TestPlain() {}",
		"c/c_test.go":     `func TestMain() { os.Getenv("MNIST_DIR") }; func TestAll() {}`,
		"tools/go.mod":    "",
		"tools/t_test.go": "func TestOfAnotherModule() { skip.Long(t) }",
	} {
		module[name] = &fstest.MapFile{Data: []byte("package p; " + source)}
	}
	const want = "map[a:[TestByMethod TestDirect] c:[TestAll]]"
	if got, err := longTests(module); fmt.Sprint(got) != want || err != nil {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	module["d/d.go"] = &fstest.MapFile{Data: []byte("package p; func Start() { skip.Long(t) }")}
	if _, err := longTests(module); err == nil {
		t.Error("a switch outside of test files is accepted")
	}
}

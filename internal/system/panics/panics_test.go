package panics

import (
	"regexp"
	"strings"
	"testing"
)

func TestCatch(t *testing.T) {
	if err := Catch(func() {}); err != nil {
		t.Errorf("without a panic: %v", err)
	}
	var none []int
	first := Catch(func() { _ = none[len(t.Name())] })
	if want := regexp.MustCompile(`^panic at panics/panics_test.go:\d+: runtime error: index out of range`); !want.MatchString(first.Error()) || !strings.Contains(first.Stack, "TestCatch") {
		t.Errorf("%v with the stack\n%s\nwant %v", first, first.Stack, want)
	}
	if again := Catch(func() { panic(first) }); again != first {
		t.Errorf("a panic that is passed on becomes %v", again)
	}
}

package internal_test

import (
	"regexp"
	"strings"
	"testing"

	"convoy/internal/system/panics"
)

func TestPanicsCatch(t *testing.T) {
	if err := panics.Catch(func() {}); err != nil {
		t.Errorf("without a panic: %v", err)
	}
	var none []int
	first := panics.Catch(func() { _ = none[len(t.Name())] })
	if want := regexp.MustCompile(`^panic at internal/panics_test.go:\d+: runtime error: index out of range`); !want.MatchString(first.Error()) || !strings.Contains(first.Stack, "TestPanicsCatch") {
		t.Errorf("%v with the stack\n%s\nwant %v", first, first.Stack, want)
	}
	if again := panics.Catch(func() { panic(first) }); again != first {
		t.Errorf("a panic that is passed on becomes %v", again)
	}
}

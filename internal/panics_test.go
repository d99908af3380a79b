package internal_test

import (
	"regexp"
	"strings"
	"testing"

	"convoy/internal/system/failure"
)

func TestPanicsCatch(t *testing.T) {
	if err := failure.CatchPanic(func() {}); err != nil {
		t.Errorf("without a panic: %v", err)
	}
	var none []int
	first := failure.CatchPanic(func() { _ = none[len(t.Name())] })
	if want := regexp.MustCompile(`^panic at internal/panics_test.go:\d+: runtime error: index out of range`); !want.MatchString(first.Error()) || !strings.Contains(first.Stack, "TestPanicsCatch") {
		t.Errorf("%v with the stack\n%s\nwant %v", first, first.Stack, want)
	}
	if again := failure.CatchPanic(func() { panic(first) }); again != first {
		t.Errorf("a panic that is passed on becomes %v", again)
	}
}

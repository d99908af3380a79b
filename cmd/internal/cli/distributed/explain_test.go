//go:build long

package distributed

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/system/failure"
)

func TestEachErrorIsPrintedOnce(t *testing.T) {
	cache := t.TempDir()
	t.Setenv(cli.UserCacheVariable, cache)
	prints := func(allocation string, number int, reason string) bool {
		err := launcher.Task{Allocation: allocation, Number: number, Tasks: 50, OneOutput: true}.Explain(failure.Usagef("%s", reason))
		printed := strings.Contains(err.Error(), reason)
		if !errors.Is(err, failure.ErrUsage) || !printed && !strings.Contains(err.Error(), "says why") {
			t.Errorf("task %d exits with %q", number, err)
		}
		return printed
	}
	all := func() int32 {
		var printing atomic.Int32
		var tasks sync.WaitGroup
		for number := range 50 {
			tasks.Go(func() {
				if prints("a", number, "common") {
					printing.Add(1)
				}
			})
		}
		tasks.Wait()
		return printing.Load()
	}
	if first, repeated := all(), all(); first != 1 || repeated != 1 {
		t.Errorf("%d tasks print their common error, and %d in a repeated command", first, repeated)
	}
	if !prints("a", 7, "its own") || !prints("b", 8, "its own") {
		t.Error("a task does not print an error that it alone has")
	}
	for _, receipt := range entriesWith(filepath.Join(cache, "errors"), "convoy-error-") {
		if err := os.Chtimes(receipt, time.Time{}, time.Now().Add(-2*time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	if !prints("a", 9, "its own") {
		t.Error("a task refers to an old error")
	}
}

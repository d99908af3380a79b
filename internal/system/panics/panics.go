// Package panics turns a panic into an error. A process serves many jobs, so a bug that one job
// meets must end only that job. The caller of Catch must discard whatever the function was
// changing.
package panics

import (
	"fmt"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
)

// Error is a panic that was caught.
type Error struct {
	Value    any
	Location string // folder, file and line, such as "nn/conv.go:120"
	Stack    string // for the log
}

func (e *Error) Error() string { return fmt.Sprintf("panic at %s: %v", e.Location, e.Value) }

// Catch calls f and returns its panic, or nil. An *Error that f panics with, to pass it on from
// another goroutine, is returned as it is.
func Catch(f func()) (caught *Error) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case *Error:
			caught = v
		default:
			caught = &Error{Value: v, Location: location(), Stack: string(debug.Stack())}
		}
	}()
	f()
	return nil
}

// location returns the first caller outside the runtime, below Catch's deferred function.
func location() string {
	callers := make([]uintptr, 16)
	frames := runtime.CallersFrames(callers[:runtime.Callers(3, callers)])
	for {
		f, more := frames.Next()
		if !more || !strings.HasPrefix(f.Function, "runtime.") {
			return fmt.Sprintf("%s/%s:%d", path.Base(path.Dir(f.File)), path.Base(f.File), f.Line)
		}
	}
}

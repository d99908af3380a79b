package failure

import (
	"fmt"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
)

// This file turns a panic into an error. A process serves many jobs, so a bug that one job
// meets must end only that job. The caller of CatchPanic must discard whatever the function was
// changing.

// PanicError is a panic that was caught.
type PanicError struct {
	Value    any
	Location string // folder, file and line, such as "nn/conv.go:120"
	Stack    string // for the log
}

func (e *PanicError) Error() string { return fmt.Sprintf("panic at %s: %v", e.Location, e.Value) }

// CatchPanic calls f and returns its panic, or nil. An *Error that f panics with, to pass it on from
// another goroutine, is returned as it is.
func CatchPanic(f func()) (caught *PanicError) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case *PanicError:
			caught = v
		default:
			caught = &PanicError{Value: v, Location: location(), Stack: string(debug.Stack())}
		}
	}()
	f()
	return nil
}

// location returns the first caller outside the runtime, below CatchPanic's deferred function.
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

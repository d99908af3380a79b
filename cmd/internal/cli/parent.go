package cli

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/term"

	"convoy/internal/formats/jsonout"
	"convoy/internal/system/failure"
)

// This file lets another program, such as the Python package, run a command as its child.
//
// The parent sets ParentVariable, and holds the other end of a pipe on stdin. The end of that pipe
// interrupts the command as Ctrl-C does. That needs no signal, so it works on Windows, and also after
// the parent was killed.
//
// Stdout then has only events. Each is a line of JSON, whose only key is its kind:
//
//	output    text that the command writes to stdout
//	message   text that it writes to stderr, unless that is a terminal
//	folder    the folder of the run or sweep that it trains
//	status    a job's progress, as `job status` prints it, and work_done for its bar (only with ParentDrawsProgress)
//	count     the progress of other work (only with ParentDrawsProgress)
//	epoch     the end of an epoch, after which `train --epoch-loop` waits for a request with a decision
//	answered  the end of the answer to a request: null, or its failure
//	failure   the error with which the command ends
//
// The package and the programs are released together, so this protocol may change at any time.

// ParentVariable is "text" if the command shows its progress as usual, and "events" if the parent draws it.
const ParentVariable = "CONVOY_PARENT"

// The state belongs to the process, as its streams do. Only AttachParent writes it.
var (
	mode     string
	requests chan []string
	sending  sync.Mutex
)

// AttachParent returns the context and the streams of the process's command. Without a parent they are
// ctx, stdout and stderr.
func AttachParent(ctx context.Context) (_ context.Context, stdout, stderr io.Writer, err error) {
	switch value := os.Getenv(ParentVariable); value {
	case "":
		return ctx, os.Stdout, os.Stderr, nil
	case "text", "events":
		mode, requests = value, make(chan []string, 1)
	default:
		return ctx, os.Stdout, os.Stderr, failure.Usagef("%s=%q: the Python package sets this variable for its own processes: unset it", ParentVariable, value)
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the step is saved although nobody reads
	ctx, interrupt := context.WithCancel(ctx)
	go func() { // a read cannot be cancelled; it ends with the process
		defer interrupt()
		readRequests(os.Stdin, requests)
	}()
	stderr = stream("message")
	if term.IsTerminal(int(os.Stderr.Fd())) {
		stderr = os.Stderr
	}
	return ctx, stream("output"), stderr, os.Unsetenv(ParentVariable) // this process's own children have no such pipe
}

// HasParent reports whether the process has a parent that reads its events.
func HasParent() bool { return mode != "" }

// ParentDrawsProgress reports whether the parent wants progress as events instead of text.
func ParentDrawsProgress() bool { return mode == "events" }

// SendToParent sends an event, if there is a parent. It ignores errors: a parent that is gone has also
// closed stdin.
func SendToParent(kind string, value any) {
	if HasParent() {
		_ = send(kind, value)
	}
}

func send(kind string, value any) error {
	sending.Lock()
	defer sending.Unlock()
	return jsonout.Line(os.Stdout, map[string]any{kind: value})
}

// A stream sends each write as an event of its kind.
type stream string

func (kind stream) Write(p []byte) (int, error) {
	if err := send(string(kind), string(p)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// ReadParentRequest waits for the parent's next list of paths. Lists of any length fit, unlike on a command line.
func ReadParentRequest(ctx context.Context) ([]string, error) {
	select {
	case paths := <-requests:
		return paths, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readRequests returns when r ends. Each path ends with a zero byte, and an empty path ends the
// list. The parent waits for the answer before it sends another list.
func readRequests(r io.Reader, to chan<- []string) {
	var paths []string
	for in := bufio.NewReader(r); ; {
		switch path, err := in.ReadString(0); {
		case err != nil:
			return
		case path == "\x00":
			to <- paths
			paths = nil
		default:
			paths = append(paths, strings.TrimSuffix(path, "\x00"))
		}
	}
}

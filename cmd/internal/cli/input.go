package cli

import (
	"bufio"
	"context"
	"io"
	"os"
	"strings"
)

// ReadStart returns at most n bytes of a file, which may be a pipe or a device without an end.
func ReadStart(path string, n int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read
	return io.ReadAll(io.LimitReader(f, n))
}

// Answer reads the reply to a prompt, trimmed and in lower case. It returns ctx's error if ctx ends
// first.
func Answer(ctx context.Context, in io.Reader) (string, error) {
	var line string
	read := make(chan error, 1)
	go func() { // a read from a terminal cannot be cancelled; it ends with the process
		var err error
		line, err = bufio.NewReader(in).ReadString('\n')
		read <- err
	}()
	select {
	case err := <-read:
		return strings.ToLower(strings.TrimSpace(line)), err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

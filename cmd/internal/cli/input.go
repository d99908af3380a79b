package cli

import (
	"bufio"
	"context"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
)

// CanAsk reports whether a person can answer a prompt of c: stdin and stderr are terminals, and the
// process is in the foreground. Services for continuous integration may provide a terminal without a
// person, and set the variable CI.
func CanAsk(c *cobra.Command) bool {
	in, isFile := c.InOrStdin().(*os.File)
	terminals := isFile && layout.IsTerminal(in) && layout.IsTerminal(c.ErrOrStderr())
	return terminals && !platform.InBackground(in) && os.Getenv("CI") == ""
}

// Ask prints a prompt and returns the reply, trimmed and in lower case. It returns an error if ctx or
// the input ends before a whole line.
func Ask(ctx context.Context, in io.Reader, out io.Writer, prompt string) (string, error) {
	if _, err := io.WriteString(out, prompt); err != nil {
		return "", err
	}
	line, err := readLine(ctx, in)
	if err != nil {
		_, _ = io.WriteString(out, "\n") // ends the prompt's line, as Enter would have
	}
	return strings.ToLower(strings.TrimSpace(line)), err
}

func readLine(ctx context.Context, in io.Reader) (string, error) {
	var line string
	read := make(chan error, 1)
	go func() { // a read from a terminal cannot be cancelled; it ends with the process
		var err error
		line, err = bufio.NewReader(in).ReadString('\n')
		read <- err
	}()
	select {
	case err := <-read:
		return line, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// Command opening compares what a command has printed with the block that opens a guide:
//
//	opening GUIDE COMMAND <OUTPUT
//
// It is for the scripts that test what `go test` cannot start, such as Docker and Slurm. COMMAND is
// what the script has run, or the end of that.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"convoy/test/manual"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "opening:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: opening GUIDE COMMAND <OUTPUT")
	}
	guide, errGuide := os.ReadFile(args[0])
	printed, errPrinted := io.ReadAll(os.Stdin)
	if err := errors.Join(errGuide, errPrinted); err != nil {
		return err
	}
	if err := manual.CheckOpening(string(guide), args[1], string(printed)); err != nil {
		return fmt.Errorf("%s: %w", args[0], err)
	}
	return nil
}

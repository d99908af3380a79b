package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
)

// aJob says how to name a job on the command line; see client.Client's Find.
const aJob = "the id that submit printed, the beginning of it or the job's name (see `coordinator job list`)"

// one accepts exactly one argument. what describes it.
func one(what string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("%d arguments: want one, %s", len(args), what)
		}
		return nil
	}
}

// onDisk reports whether name is a folder or a file. Otherwise it names a cluster's job.
func onDisk(name string) bool {
	_, err := os.Stat(name)
	return err == nil || strings.ContainsRune(name, filepath.Separator)
}

// commandLine returns a command of this program, as the user would type it.
func commandLine(words ...string) string {
	program := "coordinator"
	path, err := os.Executable()
	if err == nil && strings.Contains(path, string(filepath.Separator)+"go-build") {
		program = "go run ./cmd/coordinator" // where go run builds
	}
	return program + " " + cli.Command(words...)
}

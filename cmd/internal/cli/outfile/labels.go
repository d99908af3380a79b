package outfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
)

// CopyLabels copies the table of all labels, if the set has one. A different table of that name
// may have the user's corrections, so only --overwrite replaces it.
func CopyLabels(c *cobra.Command, from, to string) error {
	content, err := os.ReadFile(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	f, err := Claim(c, to, labelsOf(content))
	if err != nil {
		cli.Note(c, "the table of all labels is not written: "+err.Error())
		return nil
	}
	return f.Write(content)
}

// labelsOf is a table of labels with the given content. Any other one may have a user's corrections.
func labelsOf(content []byte) Kind {
	return Kind{name: "this job's table of labels", where: " in another folder", mode: public, holds: func(path string) bool {
		old, err := os.ReadFile(path)
		return err == nil && bytes.Equal(old, content)
	}}
}

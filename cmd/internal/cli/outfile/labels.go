package outfile

import (
	"errors"
	"io/fs"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/system/bounded"
)

// CopyLabels copies the table of all labels, if the set has one. It skips a table that has the user's
// corrections, unless --overwrite is given. sources are as for File.DerivedFrom.
func CopyLabels(c *cobra.Command, from, to string, sources ...string) error {
	content, err := bounded.ReadFile(from, bounded.Large())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	f, err := Claim(c, to, labels)
	if err != nil {
		cli.Note(c, "the table of all labels is not written: "+err.Error())
		return nil
	}
	f.DerivedFrom(sources...)
	return f.Write(content)
}

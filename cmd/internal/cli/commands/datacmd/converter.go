package datacmd

import (
	"io"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/data/rules"
)

// ConverterJSON holds the program of `data converter`.
type ConverterJSON struct {
	Python string `json:"python"`
}

func converterCommand() *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "converter",
		Short: "Print a Python program that converts other formats",
		Long: `Prints a Python program that converts MATLAB, HDF5, PyTorch, pickle, STL-10,
TFRecord and LMDB files. Run it with a source folder and a new output folder. It
converts all files, keeps the splits apart, lists what it leaves out, and names
any Python packages that you need to install. Then train on the new folder.`,
		Example: "  coordinator data converter | python3 - svhn svhn-converted",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if o == cli.JSON {
				return cli.WriteJSON(c.OutOrStdout(), ConverterJSON{rules.ConverterScript})
			}
			_, err := io.WriteString(c.OutOrStdout(), rules.ConverterScript)
			return err
		},
	})
}

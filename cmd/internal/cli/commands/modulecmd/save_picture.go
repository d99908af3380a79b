package modulecmd

import (
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/system/audience"
	"convoy/internal/system/bounded"
)

// savePictureCommand copies a picture that Python has kept in memory, under the rules of every other output.
func savePictureCommand() *cobra.Command {
	var private bool
	var output cli.Output
	c := &cobra.Command{Use: "save-picture FROM TO", Args: cobra.ExactArgs(2), RunE: func(c *cobra.Command, args []string) error {
		file, err := outfile.Claim(c, args[1], outfile.Picture)
		if err != nil {
			return err
		}
		if private {
			file.DerivedFrom(audience.Unknown)
		}
		content, err := bounded.ReadFile(args[0], bounded.Large())
		if err == nil {
			err = file.Write(content)
		}
		if err != nil {
			return err
		}
		return cli.WriteJSON(c.OutOrStdout(), cli.FileJSON{File: file.Path})
	}}
	c.Flags().BoolVar(&private, "private", false, "let only the owner read the file")
	outfile.Flag(c)
	output.Flag(c)
	return c
}

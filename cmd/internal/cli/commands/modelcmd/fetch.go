package modelcmd

import (
	"io"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/text/layout"
)

// FetchedWeightsJSON is an element of what `model fetch -o json` prints.
type FetchedWeightsJSON struct {
	Address string `json:"weights"`
	File    string `json:"file"`
}

func fetchCommand() *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "fetch NAME...",
		Short: "Download pretrained weights",
		Long: `Downloads pretrained weights from Hugging Face into its cache folder, which
HF_HUB_CACHE or HF_HOME names. A name is a built-in model, a repository as
ORG/NAME, or "auto" for all weights that the model auto compares. Other commands
download what they need themselves, so use this one to fill a shared or copied
cache for a machine without internet.`,
		Example: `  coordinator model fetch auto
  coordinator model fetch resnet18 microsoft/resnet-50`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, names []string) error {
			all, err := inputs.Opener(c, nil).FetchWeights(c.Context(), names)
			if err != nil {
				return err
			}
			result := lists.Map(all, func(w prepare.FetchedWeights) FetchedWeightsJSON { return FetchedWeightsJSON(w) })
			return o.Show(c, result, func(w io.Writer) error {
				return layout.Pairs(w, lists.Map(all, func(w prepare.FetchedWeights) []string { return []string{"weights", layout.Whole(w.File)} }))
			})
		},
	}
	progress.Flag(c)
	return o.With(c)
}

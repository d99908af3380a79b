package modelcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/checkpoint"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/hub"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/models"
)

// publishedFlags supply the settings that pretrained weights may lack.
type publishedFlags struct {
	model, key string
	sets       []string
	backbone   bool // the command needs no classifier
}

func (f *publishedFlags) flags(c *cobra.Command) {
	c.Flags().StringVar(&f.model, "model", "", "architecture of pretrained weights that come without a config.json")
	c.Flags().StringVar(&f.key, "weights-key", "", "state dict to load if the weights file has several, such as teacher")
	c.Flags().StringArrayVar(&f.sets, "set", nil, "set the preprocessing for pretrained weights, as input.KEY=VALUE; may be repeated")
	help.Model.Add(c.Flags(), "model", "weights-key", "set")
	cli.SetsKey(c.Flags().Lookup("model"), "model")
	cli.SetsKey(c.Flags().Lookup("weights-key"), "model.weights_key")
	cli.SetsKey(c.Flags().Lookup("set"), inputKeys)
}

// inputKeys begins the keys that --set takes.
const inputKeys = "input."

// meant reports whether a name refers to pretrained weights, regardless of a cluster's jobs.
func (f *publishedFlags) meant(c *cobra.Command, name string) bool {
	return prepare.IsPublished(c.Context(), name) || f.model != "" && (rundir.Exists(name) || runs.IsPath(name)) && !runs.Resumable(name)
}

// unused returns an error if flags are given for a network that needs none.
func (f *publishedFlags) unused(name string) error {
	if f.model != "" || f.key != "" || len(f.sets) > 0 {
		return failure.Usagef("%s already specifies its architecture and preprocessing: leave out --model, --weights-key and --set", platform.Quote(name))
	}
	return nil
}

func (f *publishedFlags) open(c *cobra.Command, name string) (*scoring.Network, error) {
	var settings []string
	if f.model != "" {
		settings = append(settings, "model="+f.model)
	}
	if f.key != "" {
		settings = append(settings, "model.weights_key="+f.key)
	}
	for _, set := range f.sets {
		if !strings.HasPrefix(set, inputKeys) {
			return nil, failure.Usagef("--set %q: want a key of input, such as input.resize=224", set)
		}
	}
	o := inputs.Opener(c, nil)
	o.Backbone = f.backbone
	return o.Network(c.Context(), name, append(settings, f.sets...)...)
}

// pinHint helps with a name that may have been meant as a model with published weights.
func pinHint(name string) string {
	pinned := slices.DeleteFunc(models.Names(), func(m string) bool { return resolve.PinOf(m) == "" })
	if slices.Contains(models.Names(), name) {
		return " (only " + strings.Join(pinned, ", ") + " have published weights)"
	}
	if near := text.ClosestWord(name, pinned); near != "" {
		return " (did you mean " + near + "?)"
	}
	return ""
}

// openFile is scoring.Open with explainUnreadable.
func openFile(path string) (*scoring.Network, error) {
	t, err := scoring.Open(path)
	if err != nil {
		return nil, explainUnreadable(path, err)
	}
	return t, nil
}

// explainUnreadable adds to the error of scoring.Open how to use a file that may have another program's weights.
func explainUnreadable(path string, err error) error {
	if hub.EndsAsWeights(path) && !prepare.IsOurs(path) && !errors.Is(err, checkpoint.ErrDamaged) {
		err = fmt.Errorf("%w; to use them as they are, name their network with --model", err)
	}
	return failure.Usage(err)
}

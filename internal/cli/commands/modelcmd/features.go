package modelcmd

import (
	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/inputs"
	"convoy/internal/cli/outfile"
	"convoy/internal/formats/picture"
	"convoy/internal/inspect"
	"convoy/internal/system/failure"
	"convoy/kernels"
)

// featureFlags are the flags of `model features`.
type featureFlags struct {
	layer   string
	out     cli.Destination
	filters bool
	picture pictureFlags
	data    inputs.DataFlags
}

func modelFeaturesCommand() *cobra.Command {
	var f featureFlags
	c := &cobra.Command{
		Use:   "features RUN [IMAGE]",
		Short: "Draw the feature maps of a layer",
		Long: `Draws the feature maps that a layer of a trained network computes for a picture:
one tile for each channel, each scaled to its own range of values. The names of
the layers are those of ` + "`coordinator model summary`" + `. Pictures are read as by
` + "`coordinator model predict`" + `. With --filters the command draws the kernels of the
first convolution instead, which needs no picture. RUN is the folder of a run, or
a checkpoint's .safetensors file.`,
		Example: `  coordinator model features runs/lenet-relu-1 seven.png --layer 1 -o maps.png
  coordinator model features runs/lenet-relu-1 --filters -o kernels.png`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.check(args); err != nil {
				return err
			}
			file, err := outfile.ClaimPicture(c, f.out.Path, outfile.OnlyPNG, append([]string{f.data.Name, f.data.Dir}, args...)...)
			if err != nil {
				return err
			}
			t, _, err := openRun(c, args[0], f.data)
			if err != nil {
				return err
			}
			g, err := f.grid(c, t, args[1:])
			if err != nil {
				return err
			}
			img, err := g.Draw()
			if err != nil {
				return failure.Usage(err)
			}
			if err := file.WritePNG(img); err != nil {
				return err
			}
			return f.out.Print(c, cli.FileJSON{File: f.out.Path}, "%s: %s; %s", f.out.Path, g.Title, g.Lines[0])
		},
	}
	c.Flags().StringVar(&f.layer, "layer", "", "layer to draw")
	c.Flags().BoolVar(&f.filters, "filters", false, "draw the kernels of the first convolution")
	f.picture.flags(c)
	f.data.Flags(c, "the run's own")
	f.out.Flag(c, "file to draw into, PNG")
	outfile.Flag(c)
	return c
}

// check rejects flags that contradict each other.
func (f featureFlags) check(args []string) error {
	switch {
	case f.out.Path == "":
		return failure.Usagef("name the file to draw into with -o")
	case f.filters && (f.layer != "" || len(args) > 1):
		return failure.Usagef("--filters draws the first convolution's kernels: leave out --layer and the picture")
	case !f.filters && len(args) < 2:
		return failure.Usagef("name a picture, or draw the first convolution's kernels with --filters")
	case !f.filters && f.layer == "":
		return failure.Usagef("name the layer to draw with --layer (see `coordinator model summary`)")
	}
	return nil
}

// grid draws the picture that the flags ask for.
func (f featureFlags) grid(c *cobra.Command, t *inspect.Trained, images []string) (picture.Grid, error) {
	if f.filters {
		g, err := t.Filters()
		return g, failure.Usage(err)
	}
	pictures, err := f.picture.open(c, t, images)
	if err != nil {
		return picture.Grid{}, err
	}
	var g picture.Grid
	err = cli.WithPool(0, func(pool *kernels.Pool) (err error) {
		g, err = t.FeatureGrid(pool, pictures[0], f.layer)
		return failure.Usage(err)
	})
	return g, err
}

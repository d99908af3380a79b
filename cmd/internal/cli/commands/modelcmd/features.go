package modelcmd

import (
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/picture"
	"convoy/internal/system/failure"
	"convoy/kernels"
)

// featureFlags are the flags of `model features`.
type featureFlags struct {
	layer   string
	out     cli.Destination
	filters bool
	imageFlags
}

func featuresCommand() *cobra.Command {
	var f featureFlags
	c := &cobra.Command{
		Use:   "features RUN|JOB|FILE [IMAGE]",
		Short: "Draw the feature maps of a layer",
		Long: `Draws the feature maps that a layer of a trained network computes for an image:
one tile for each channel, each scaled to its own range of values. The names of
the layers are those of ` + "`coordinator model summary`" + `. Images are read as by
` + "`coordinator model predict`" + `. With --filters the command draws the kernels of the
first convolution instead, which needs no image.` + networkHelp,
		Example: `  coordinator model features runs/lenet-relu-1 seven.png --layer 1 -o maps.png
  coordinator model features runs/lenet-relu-1 --filters -o kernels.png`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.check(args); err != nil {
				return err
			}
			file, err := outfile.ClaimPicture(c, f.out.Path, outfile.OnlyPNG, f.inputs(args)...)
			if err != nil {
				return err
			}
			file.DerivedFrom(args[1:]...)
			return f.withModel(c, args[0], func(m namedModel) error { return f.draw(c, file, m.Network, args[1:]) })
		},
	}
	c.Flags().StringVar(&f.layer, "layer", "", "layer to draw")
	c.Flags().BoolVar(&f.filters, "filters", false, "draw the kernels of the first convolution")
	f.flags(c)
	f.published.backbone = true
	f.out.Flag(c, "PNG file to write")
	outfile.Flag(c)
	help.Common(c, "out", "layer", "filters")
	return c
}

// check rejects flags that contradict each other.
func (f *featureFlags) check(args []string) error {
	switch {
	case f.out.Path == "":
		return failure.Usagef("name the file to draw into with -o")
	case f.filters && (f.layer != "" || len(args) > 1):
		return failure.Usagef("--filters draws the first convolution's kernels: leave out --layer and the image")
	case !f.filters && len(args) < 2:
		return failure.Usagef("name an image, or draw the first convolution's kernels with --filters")
	case !f.filters && f.layer == "":
		return failure.Usagef("name the layer to draw with --layer (see `coordinator model summary`)")
	}
	return nil
}

func (f *featureFlags) draw(c *cobra.Command, file *outfile.PictureFile, t *scoring.Network, images []string) error {
	g, err := f.grid(c, t, images)
	if err != nil {
		return failure.Usage(err)
	}
	if err := file.Draw(g.Draw); err != nil {
		return err
	}
	return f.out.Print(c, cli.FileJSON{File: f.out.Path}, "%s: %s; %s", f.out.Path, g.Title, g.Lines[0])
}

// grid returns the tiles that the flags ask for.
func (f *featureFlags) grid(c *cobra.Command, t *scoring.Network, images []string) (g picture.Grid, err error) {
	if f.filters {
		return t.Filters()
	}
	m, err := f.classifier(c, t)
	if err != nil {
		return g, err
	}
	in, _, err := m.prepare(c, images[0])
	if err != nil {
		return g, err
	}
	err = cli.WithPool(f.options.Threads, func(pool *kernels.Pool) (err error) {
		g, err = t.FeatureGrid(pool, in.Image().Name, in.Values(), f.layer)
		return err
	})
	return g, err
}

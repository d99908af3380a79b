package modelcmd

import (
	"image"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/evaluate"
	"convoy/internal/formats/picture"
	"convoy/internal/system/failure"
	"convoy/internal/text/printable"
)

// featureFlags are the flags of `model features`.
type featureFlags struct {
	layers  []string
	index   int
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
the layers and blocks are those of ` + "`coordinator model summary`" + `.

An image file is read as by ` + "`coordinator model predict`" + `. --index takes an image
of the run's data set, or of --data. It counts from 0 in the test split, or in
the training split if there is none. With --filters the command draws the
kernels of the first convolution instead, which needs no image.` + networkHelp,
		Example: `  coordinator model features runs/lenet-relu-1 seven.png --layer 1 -o maps.png
  coordinator model features runs/lenet-relu-1 --index 0 --layer 1,4 -o maps.png
  coordinator model features runs/lenet-relu-1 --filters -o kernels.png`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.check(c, args[1:]); err != nil {
				return err
			}
			file, err := outfile.ClaimPicture(c, f.out.Path, outfile.OnlyPNG, f.inputs(args)...)
			if err != nil {
				return err
			}
			file.DerivedFrom(args[1:]...)
			return f.withModel(c, args[0], func(m namedModel) error {
				if c.Flags().Changed("index") {
					file.DerivedFrom(f.imageSources(m.Run)...)
				}
				return f.draw(c, file, m.Model, args[1:])
			})
		},
	}
	c.Flags().StringSliceVar(&f.layers, "layer", nil, "layers to draw, separated by commas")
	c.Flags().IntVar(&f.index, "index", 0, "take the test image with this number from the data set, instead of a file")
	c.Flags().BoolVar(&f.filters, "filters", false, "draw the kernels of the first convolution")
	f.flags(c)
	f.published.backbone = true
	f.out.Flag(c, "PNG file to write")
	outfile.Flag(c)
	help.Common(c, "out", "layer", "index", "filters")
	help.Hide(c, "class-names")
	return c
}

// check rejects flags that contradict each other.
func (f *featureFlags) check(c *cobra.Command, files []string) error {
	hasFile, hasIndex := len(files) > 0, c.Flags().Changed("index")
	switch {
	case f.out.Path == "":
		return failure.Usagef("name the file to draw into with -o")
	case f.filters && (len(f.layers) > 0 || hasFile || hasIndex):
		return failure.Usagef("--filters draws the first convolution's kernels: leave out --layer and the image")
	case f.filters:
	case hasFile && hasIndex:
		return failure.Usagef("--index takes an image of the data set: leave out either that flag or the file")
	case !hasFile && !hasIndex:
		return failure.Usagef("name an image, take one of the data set with --index, or draw the first convolution's kernels with --filters")
	case len(f.layers) == 0:
		return failure.Usagef("name the layer to draw with --layer (see `coordinator model summary`)")
	}
	return nil
}

func (f *featureFlags) draw(c *cobra.Command, file *outfile.PictureFile, m evaluate.Model, files []string) error {
	grids, err := f.grids(c, m, files)
	if err != nil {
		return failure.Usage(err)
	}
	if err := file.Draw(func() (*image.RGBA, error) { return picture.Stack(grids) }); err != nil {
		return err
	}
	return f.out.Show(c, cli.FileJSON{File: f.out.Path}, func(w io.Writer) error {
		out := cli.Printer{To: w}
		for _, g := range grids {
			out.Printf("%s: %s; %s\n", printable.Text(f.out.Path), printable.Text(g.Title), printable.Text(g.Lines[0]))
		}
		return out.Err
	})
}

// grids returns the tiles that the flags ask for, layer by layer.
func (f *featureFlags) grids(c *cobra.Command, m evaluate.Model, files []string) (grids []picture.Grid, err error) {
	if f.filters {
		g, err := m.Network.Filters()
		return []picture.Grid{g}, err
	}
	err = f.withEvaluator(c, f.options.Threads, func(e evaluate.Evaluator) error {
		input, name, err := f.input(c, e, m, files)
		if err != nil {
			return err
		}
		for _, layer := range f.layers {
			g, err := m.Network.FeatureGrid(e.Pool, name, input, layer)
			if err != nil {
				return err
			}
			grids = append(grids, g)
		}
		return nil
	})
	return grids, err
}

// input returns the network's input for the image file, or else for the example of --index, and the image's name.
func (f *featureFlags) input(c *cobra.Command, e evaluate.Evaluator, m evaluate.Model, files []string) ([]float32, string, error) {
	if len(files) == 0 {
		return e.Example(c.Context(), m, f.index)
	}
	model, err := f.classifier(c, m.Network)
	if err != nil {
		return nil, "", err
	}
	in, _, err := model.prepare(c, files[0])
	if err != nil {
		return nil, "", err
	}
	return in.Values(), filepath.Base(in.Image().Name), nil
}

package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/data/imagefile"
	"convoy/internal/cli"
	"convoy/internal/cli/progress"
	"convoy/internal/inspect"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/kernels"
)

func predictCommand() *cobra.Command {
	var o cli.Output
	var n networkFlags
	var f imageFlags
	c := &cobra.Command{
		Use:   "predict RUN|JOB|FILE IMAGE...",
		Short: "Classify images with a trained network",
		Long: `Shows the five most probable classes of each image. Images are PNG, JPEG, GIF,
BMP, WebP, TIFF or PNM files, or folders of them. Each image is converted to
grey or RGB and resized like the examples that the network was trained on.

If those examples are single figures on black, such as MNIST's digits, the
command finds the figure in the image, cuts it out and centres it in the same
way. The line above the classes says so. --as-is uses the whole image instead;
--invert then exchanges light and dark.

A network with several labels gives each class a probability of its own. All
classes above their thresholds are shown, and marked as the image's labels.

The names of the classes come from the data set of the training. For a
checkpoint outside its run's folder, name that set with --data.` + networkHelp,
		Example: `  coordinator model predict runs/lenet-relu-1 seven.png
  coordinator model predict runs/lenet-relu-1 scan.tif photo.jpg -o json`,
		Args: cli.AtLeast(2, "a run's folder, a checkpoint or a cluster's job, and the images"),
		RunE: func(c *cobra.Command, args []string) error {
			f.Background = imagefile.Background(n.data.Background)
			return n.withNetwork(c, args[0], func(t *inspect.Trained, s subject) error {
				s.noteNames(c, t)
				return cli.WithPool(0, func(pool *kernels.Pool) error {
					why, err := s.findThresholds(c, t, pool)
					if err != nil {
						return err
					}
					note(c, why)
					meter := progress.Start(c, "classifying", "images")
					list, unread := t.Classify(c.Context(), pool, args[1:], f.ImageOptions, meter.Count)
					meter.Close()
					if len(list) == 0 {
						return cmp.Or(c.Context().Err(), failure.Usage(unread))
					}
					f.warn(c, t, list...)
					return cmp.Or(printPredictions(c.OutOrStdout(), o, list, t.Several()), failure.Usage(unread))
				})
			})
		},
	}
	n.flags(c)
	f.flags(c)
	o.Flag(c)
	return c
}

// imageFlags are the flags for reading images.
type imageFlags struct{ inspect.ImageOptions }

func (f *imageFlags) flags(c *cobra.Command) {
	c.Flags().BoolVar(&f.Invert, "invert", false, "exchange light and dark")
	c.Flags().BoolVar(&f.Whole, "as-is", false, "use the whole image: do not look for a figure in it")
}

// warn says if images may not look like the examples that the network was trained on.
func (f imageFlags) warn(c *cobra.Command, t *inspect.Trained, images ...inspect.Classified) {
	say := func(format string, args ...any) { // the answers matter more than a warning that cannot be written
		_, _ = fmt.Fprintln(c.ErrOrStderr(), "warning:", printable.Text(fmt.Sprintf(format, args...)))
	}
	if !f.Whole {
		if err := t.FigureTrouble(); err != nil {
			say("%v, so whole images are used: name the set with --data", err)
		}
	}
	remedy := "--invert exchanges light and dark"
	if f.Invert {
		remedy = "leave out --invert"
	}
	for _, p := range images {
		if p.Light && t.TrainedOnDark() {
			say("%s is light at its border, but the network was trained on light figures on a dark background: %s", p.Path, remedy)
		}
	}
}

// PredictionJSON is one image of `model predict -o json`.
type PredictionJSON struct {
	Image       string      `json:"image"`
	Height      int         `json:"height"` // of the file, in pixels
	Width       int         `json:"width"`
	Predictions []classJSON `json:"predictions"` // the most probable first
	// Labels is only for several labels: the classes above their thresholds, which may be none.
	Labels *[]string `json:"labels,omitempty"`
	// Changes to the image; empty if there were none.
	Turned     bool     `json:"turned,omitempty"`     // upright, as the camera recorded
	Background string   `json:"background,omitempty"` // behind transparent pixels
	Figure     *boxJSON `json:"figure,omitempty"`     // the part that was cut out and centred
	Inverted   bool     `json:"inverted,omitempty"`   // the figure was darker than its ground
}

// boxJSON is a part of an image, in pixels from its upper left corner.
type boxJSON struct {
	X      int `json:"x"`
	Y      int `json:"y"`
	Width  int `json:"width"`
	Height int `json:"height"`
}

type classJSON struct {
	Class       int      `json:"class"`
	Name        string   `json:"name"`
	Probability float64  `json:"probability"`
	Threshold   *float64 `json:"threshold,omitempty"` // with several labels
}

func predictionOf(p inspect.Classified, several bool) PredictionJSON {
	j := PredictionJSON{Image: p.Path, Height: p.Height, Width: p.Width, Turned: p.Turned, Background: p.Background, Inverted: p.Inverted}
	if several {
		j.Labels = &[]string{}
	}
	for _, c := range p.Predictions {
		class := classJSON{Class: c.Class, Name: c.Name, Probability: c.Probability}
		if several {
			class.Threshold = &c.Threshold
		}
		if j.Predictions = append(j.Predictions, class); c.Label {
			*j.Labels = append(*j.Labels, c.Name)
		}
	}
	if at := p.Figure; !at.Empty() {
		j.Figure = &boxJSON{at.Min.X, at.Min.Y, at.Dx(), at.Dy()}
	}
	return j
}

func printPredictions(w io.Writer, o cli.Output, list []inspect.Classified, several bool) error {
	if o == cli.JSON {
		all := make([]PredictionJSON, len(list))
		for i, p := range list {
			all[i] = predictionOf(p, several)
		}
		return cli.WriteJSON(w, all)
	}
	out := cli.Printer{To: w}
	for _, p := range list {
		lines := strings.TrimSuffix(fmt.Sprintf("%s, %d×%d: %s", printable.Text(p.Path), p.Width, p.Height, p.Changes), ": ")
		labelled := false
		for _, c := range p.Predictions {
			lines += fmt.Sprintf("\n  %6.2f %%  %s", 100*c.Probability, printable.Text(c.Name))
			lines += text.If(c.Label, fmt.Sprintf("  ← label (above %s)", text.Percent(c.Threshold)))
			labelled = labelled || c.Label
		}
		out.Printf("%s\n", lines+text.If(several && !labelled, "\n  no class is above its threshold"))
	}
	return out.Err
}

package modelcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/inputs"
	"convoy/internal/inspect"
	"convoy/internal/text/printable"
	"convoy/kernels"
)

// predicted is the number of classes shown for a picture.
const predicted = 5

func modelPredictCommand() *cobra.Command {
	var o cli.Output
	var d inputs.DataFlags
	var f pictureFlags
	c := &cobra.Command{
		Use:   "predict RUN IMAGE...",
		Short: "Classify pictures with a trained network",
		Long: `Shows the five most probable classes of each picture. Pictures are PNG, JPEG,
GIF, BMP, WebP, TIFF or PNM files, or folders of them. RUN is the folder of a
run, or a checkpoint's .safetensors file. Each picture is converted to grey or
RGB and resized like the examples that the network was trained on.

If those examples are single figures on black, such as MNIST's digits, the
command finds the figure in the picture, cuts it out and centres it in the same
way. The line above the classes says so. --as-is uses the whole picture instead;
--invert then exchanges light and dark.

The names of the classes come from the data set. For a checkpoint outside its
run's folder, name the set with --data.`,
		Example: `  coordinator model predict runs/lenet-relu-1 seven.png
  coordinator model predict runs/lenet-relu-1 scan.tif photo.jpg -o json`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) < 2 {
				return fmt.Errorf("%d arguments: want a run's folder or a checkpoint, and the pictures", len(args))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			t, _, err := openRun(c, args[0], d)
			if err != nil {
				return err
			}
			pictures, wrong := f.open(c, t, args[1:])
			if len(pictures) == 0 {
				return wrong
			}
			err = cli.WithPool(0, func(pool *kernels.Pool) error {
				return printPredictions(c.OutOrStdout(), o, pictures, t.Predict(pool, pictures, predicted))
			})
			if err != nil {
				return err
			}
			return wrong // the readable pictures were classified
		},
	}
	d.Flags(c, "the run's own")
	f.flags(c)
	o.Flag(c)
	return c
}

// PredictionJSON is one picture of `model predict -o json`.
type PredictionJSON struct {
	Image       string      `json:"image"`
	Height      int         `json:"height"` // of the file, in pixels
	Width       int         `json:"width"`
	Predictions []classJSON `json:"predictions"` // the most probable first
	// Changes to the picture; empty if there were none.
	Turned     bool     `json:"turned,omitempty"`     // upright, as the camera recorded
	Background string   `json:"background,omitempty"` // behind transparent pixels
	Figure     *boxJSON `json:"figure,omitempty"`     // the part that was cut out and centred
	Inverted   bool     `json:"inverted,omitempty"`   // the figure was darker than its ground
}

// boxJSON is a part of a picture, in pixels from its upper left corner.
type boxJSON struct {
	X      int `json:"x"`
	Y      int `json:"y"`
	Width  int `json:"width"`
	Height int `json:"height"`
}

type classJSON struct {
	Class       int     `json:"class"`
	Name        string  `json:"name"`
	Probability float64 `json:"probability"`
}

func printPredictions(w io.Writer, o cli.Output, pictures []*inspect.Image, all [][]inspect.Prediction) error {
	list := make([]PredictionJSON, len(pictures))
	for i, p := range pictures {
		list[i] = PredictionJSON{
			Image: p.Path, Height: p.Height, Width: p.Width,
			Turned: p.Turned, Background: p.Background, Inverted: p.Inverted,
		}
		if at := p.Figure; !at.Empty() {
			list[i].Figure = &boxJSON{at.Min.X, at.Min.Y, at.Dx(), at.Dy()}
		}
		for _, c := range all[i] {
			list[i].Predictions = append(list[i].Predictions, classJSON{c.Class, c.Name, c.Probability})
		}
	}
	if o == cli.JsonOutput {
		return cli.WriteJSON(w, list)
	}
	for i, p := range list {
		done := pictures[i].String()
		if done != "" {
			done = ": " + done
		}
		if _, err := fmt.Fprintf(w, "%s, %d×%d%s\n", printable.Text(p.Image), p.Width, p.Height, done); err != nil {
			return err
		}
		for _, c := range p.Predictions {
			if _, err := fmt.Fprintf(w, "  %6.2f %%  %s\n", 100*c.Probability, printable.Text(c.Name)); err != nil {
				return err
			}
		}
	}
	return nil
}

package modelcmd

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/infer"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/classnames"
	"convoy/internal/formats/picture"
	"convoy/internal/system/failure"
	"convoy/internal/text/layout"
)

// explainFlags are the flags of `model explain`.
type explainFlags struct {
	imageFlags
	class string
	out   cli.Destination
}

func explainCommand() *cobra.Command {
	var f explainFlags
	c := &cobra.Command{
		Use:   "explain RUN|JOB|FILE IMAGE",
		Short: "Draw a class activation map (CAM) for an image",
		Long: `Draws a class activation map over an image, and shows the prediction. Yellow
marks the regions that contribute most to the score of the most probable class,
or of --class. Parts that were cropped before the network saw the image are
grey. The image is read as by ` + "`coordinator model predict`" + `.

For a regression model, yellow marks the regions that raise the value of its
first target, or of the target that --class names.` + networkHelp,
		Example: `  coordinator model explain runs/pets photo.jpg -o map.png
  coordinator model explain runs/pets photo.jpg --class dog -o map.png`,
		Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if f.out.Path == "" {
				return failure.Usagef("name the file to draw into with -o")
			}
			file, err := outfile.ClaimPicture(c, f.out.Path, outfile.OnlyPNG, f.inputs(args)...)
			if err != nil {
				return err
			}
			file.DerivedFrom(args[1])
			return f.withClassifier(c, args[0], func(m classifier) error { return f.draw(c, file, m, args[1]) })
		},
	}
	c.Flags().StringVar(&f.class, "class", "", "class to explain, by name or number (default the most probable one)")
	f.flags(c)
	f.out.Flag(c, "PNG file to write")
	outfile.Flag(c)
	help.Common(c, "out", "class", "best")
	return c
}

// ExplanationJSON is the result of `model explain`.
type ExplanationJSON struct {
	File string `json:"file"`
	PredictionJSON
	Explained classJSON `json:"explained"`
	evaluate.CalibratedJSON
	Cautions []cautions.Caution `json:"cautions,omitempty"`
}

func (f *explainFlags) draw(c *cobra.Command, file *outfile.PictureFile, m classifier, path string) error {
	shown := choice{}.forModel(m)
	class, err := classCalled(f.class, slices.Concat(shown.Classes, shown.Targets))
	if err != nil {
		return err
	}
	in, found, err := m.prepare(c, path)
	if err != nil {
		return err
	}
	content, err := fileOf(found)
	if err != nil {
		return failure.Usage(err)
	}
	e, drawn, err := scoring.Explain(c.Context(), m.Model, in, content, class)
	if err != nil {
		return cmp.Or(c.Context().Err(), failure.Usage(err))
	}
	j := ExplanationJSON{File: file.Path, PredictionJSON: shown.json(e.Answer), CalibratedJSON: m.calibrated, Cautions: m.cautions}
	name, figure, remarks := shown.explained(&j, e)
	g := picture.Grid{Title: inTitle(name) + ": " + figure, Lines: remarks, Tiles: []picture.Tile{{Image: drawn}}, Scale: 1}
	g.Lines = append(g.Lines, shown.Network+" on "+inTitle(filepath.Base(e.Image.Name)), e.Legend())
	if err := file.Draw(g.Draw); err != nil {
		return err
	}
	if f.out.Output != cli.JSON {
		if err := (textFormat{shown}).answer(c.OutOrStdout(), e.Answer); err != nil {
			return err
		}
	}
	return f.out.Print(c, j, "%s: the map of %s", file.Path, name)
}

// inTitle shortens a name for a picture.
func inTitle(name string) string { return layout.Abridged([]string{name}, 60)[0] }

// classCalled returns the class of --class.
func classCalled(given string, names []string) (int, error) {
	if given == "" {
		return infer.Best, nil
	}
	class, err := classnames.List{Names: names}.Find(given)
	if err != nil {
		return 0, failure.Usagef("--class %w", err)
	}
	return class, nil
}

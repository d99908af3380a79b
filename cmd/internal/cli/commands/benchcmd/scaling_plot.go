package benchcmd

import (
	"fmt"

	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/formats/picture"
	"convoy/internal/lab"
	"convoy/internal/text/layout"
)

// draw does nothing without a file.
func draw(plot *outfile.PictureFile, p picture.Scaling) error {
	if plot == nil {
		return nil
	}
	content, err := p.Encode(plot.Format)
	if err != nil {
		return err
	}
	return plot.Write(content)
}

// captions breaks texts into lines that fit a picture.
func captions(texts ...string) (lines []string) {
	for _, t := range texts {
		lines = append(lines, layout.Wrap(t, 160)...)
	}
	return lines
}

func scalingPicture(r lab.ScalingResult) picture.Scaling {
	first := r.Points[0]
	batch := fmt.Sprint("Batch ", first.Batch)
	if r.Mode == lab.Weak {
		batch = fmt.Sprintf("Batch %d for each worker", first.Batch/first.Workers)
	}
	texts := []string{
		r.Verdict,
		fmt.Sprintf("%s, %s. Bars span the slowest and the fastest of five intervals.", batch, conditions(r)),
		fmt.Sprintf("`train` on one machine: %s. 1 worker: %s.", trainBaseline(r), baselines(r)),
	}
	for _, d := range r.Disturbances {
		texts = append(texts, "Warning: "+d+".")
	}
	return picture.Scaling{Title: "How training " + jobOf(r) + " scales with the number of workers", Lines: captions(texts...), Panels: r.Panels()}
}

func timesPicture(t lab.Times) picture.Scaling {
	return picture.Scaling{
		Title:  fmt.Sprintf("Estimated training time to %s (logarithmic scale; lower is better)", t.Goal()),
		Lines:  captions(t.Verdict),
		Panels: t.Panels(),
	}
}

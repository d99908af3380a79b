package modelcmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"image/png"
	"io/fs"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/data"
	"convoy/infer"
	"convoy/internal/data/external"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// imageFlags are the flags of the commands that give a network the user's images.
type imageFlags struct {
	networkFlags
	options infer.Options
	inUse   cautions.Outputs // of the model that a server answers with, and that the next one replaces
}

func (f *imageFlags) flags(c *cobra.Command) {
	f.networkFlags.flags(c)
	f.data.HideReading(c, "background", "intensity", "bands")
	help.Images.Add(c.Flags(), "background", "intensity", "bands")
	c.Flags().BoolVar(&f.options.Invert, "invert", false, "invert the image, swapping light and dark")
	c.Flags().BoolVar(&f.options.AsIs, "as-is", false, "do not crop and centre a digit; for the model of a script, say that the images have passed its own transform")
	c.Flags().IntVar(&f.options.Threads, "threads", 0, "number of compute threads (default: one for each core)")
	help.Images.Add(c.Flags(), "invert", "as-is")
	help.Performance.Add(c.Flags(), "threads")
}

// speedFlags adds the flags of the commands that compute with many images.
func (f *imageFlags) speedFlags(c *cobra.Command) {
	f.device.Add(c.Flags())
	precisionFlag(c, &f.options.Precision)
	c.Flags().BoolVar(&f.options.FastDecode, "fast-decode", false, "decode large JPEG files at a fraction of their size, which is faster and changes the results slightly")
	help.Performance.Add(c.Flags(), "fast-decode")
}

// inputs returns what a command with these arguments reads.
func (f *imageFlags) inputs(args []string) []string {
	return append([]string{f.data.Name, f.data.Dir}, args...)
}

// A classifier is a network that is ready for the user's images.
type classifier struct {
	*infer.Model
	kind      target.Kind
	outputs   cautions.Outputs
	rule      string // see scoring.Network.Rule
	lightHint string // completes "FILE is light at its border, "; "" if that does no harm

	// Only a regression model has these, for each target. The ranges are nil if they are not known.
	scales []target.Scale
	ranges []target.Range

	run        runs.Run // nil for published weights
	calibrated evaluate.CalibratedJSON
	cautions   []cautions.Caution // the user already has them
	search     data.Search
	copies     fs.FileInfo            // the folder that gets copies of the images, or nil
	macs       int                    // multiply-adds for one image
	identify   func() (string, error) // names all that decides an image's result
}

// noteRule explains why the answer may be the less probable class.
func (m classifier) noteRule(c *cobra.Command) {
	note(c, text.If(m.rule != "", "the model answers "+m.rule))
}

// withClassifier calls do with the network that a name means.
func (f *imageFlags) withClassifier(c *cobra.Command, name string, do func(classifier) error) error {
	return f.withModel(c, name, func(named namedModel) error {
		if err := f.prepare(c, named.Model, f.options.Threads); err != nil {
			return err
		}
		m, err := f.classifier(c, named.Network)
		if err != nil {
			return err
		}
		m.run, m.calibrated, m.cautions = named.Run, named.calibrated, named.cautions
		warnOf(c, cautions.Unrepeated(m.cautions, named.Replacing(c.Context(), f.inUse))[len(m.cautions):])
		m.outputs = cautions.OutputsOf(named.Network)
		return do(m)
	})
}

func (f *imageFlags) classifier(c *cobra.Command, t *scoring.Network) (m classifier, err error) {
	f.options.Background = f.data.Background
	if f.options.Values, err = f.data.Reading.Values(); err != nil {
		return m, failure.Usagef("--%w", err)
	}
	if m.Model, err = t.Model(f.options); err != nil {
		return m, failure.Usage(err)
	}
	m.kind, m.rule = t.Kind(), t.Rule()
	m.scales, m.ranges = t.Decoder().Scales, m.Describe().Ranges
	m.macs, m.identify = t.Net.MACs(), func() (string, error) { return identify(t, f.options) }
	m.search.All = cmp.Or(f.options.Values.Intensity, t.Recipe.Data.Values.Intensity) != job.Intensity{}
	if err := t.FigureTrouble(); err != nil && !f.options.AsIs {
		warn(c, "%v, so whole images are used: name the set with --data", err)
	}
	if t.TrainedOnDark() {
		remedy := "--invert exchanges light and dark"
		if f.options.Invert {
			remedy = "leave out --invert"
		}
		m.lightHint = "but the network was trained on light figures on a dark background: " + remedy
	}
	return m, nil
}

func warn(c *cobra.Command, format string, args ...any) { cli.Warn(c, fmt.Sprintf(format, args...)) }

func imageError(path string, err error) error { return failure.Usagef("image %s: %w", path, err) }

func sourceOf(m data.Image) infer.Source {
	s := infer.File(m.Path)
	if m.Pixels != nil {
		s = infer.Image(m.Pixels)
	} else if m.Content != nil {
		s = infer.Bytes(m.Content)
	}
	s.Name = m.Name
	return s
}

// fileOf returns an image as the content of a file.
func fileOf(m data.Image) ([]byte, error) {
	if m.Path != "" {
		return bounded.ReadFile(m.Path, infer.MaxFileBytes)
	} else if m.Pixels == nil {
		return m.Content, nil
	}
	var file bytes.Buffer
	err := png.Encode(&file, m.Pixels)
	return file.Bytes(), err
}

// prepare reads one image. Given a folder or a container, it reads the first image there. The
// data.Image has the result of a converter, if the file needs one.
func (m classifier) prepare(c *cobra.Command, path string) (*infer.Input, data.Image, error) {
	for found, err := range m.search.Images(c.Context(), []string{path}, func(text string) { note(c, text) }) {
		if err != nil {
			return nil, found, failure.Usage(err)
		}
		r, source := reading{converters: external.Installed()}, sourceOf(found)
		source.Convert = func(ctx context.Context, file []byte) ([]byte, error) {
			file, err := r.convert(ctx, file)
			if r.converted.By != 0 {
				found.Path, found.Content = "", file
			}
			return file, err
		}
		in, err := m.Prepare(c.Context(), source)
		image := infer.ImageInfo{Name: found.Name}
		if err == nil {
			image = in.Image()
		}
		t := tally{c: c, model: m, above: func(print func()) { print() }}
		if t.add(r.result(processed{ImageInfo: image}, err)); err != nil {
			return nil, found, cmp.Or(c.Context().Err(), t.failures())
		}
		t.conclude()
		return in, found, nil
	}
	return nil, data.Image{}, c.Context().Err()
}

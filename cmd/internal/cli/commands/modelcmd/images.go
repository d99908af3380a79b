package modelcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"image/png"
	"iter"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/progress"
	"convoy/data"
	"convoy/data/imagefile"
	"convoy/infer"
	"convoy/inspect"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/job"
)

// imageFlags are the flags of the commands that give a network the user's images.
type imageFlags struct {
	networkFlags
	options infer.Options
}

func (f *imageFlags) flags(c *cobra.Command) {
	f.networkFlags.flags(c)
	c.Flags().BoolVar(&f.options.Invert, "invert", false, "invert the image, swapping light and dark")
	c.Flags().BoolVar(&f.options.AsIs, "as-is", false, "use the whole image, instead of cropping and centring a figure such as a digit")
	c.Flags().IntVar(&f.options.Threads, "threads", 0, "number of compute threads (default: one for each core)")
	help.Images.Add(c.Flags(), "invert", "as-is")
	help.Performance.Add(c.Flags(), "threads")
}

// speedFlags adds the flags of the commands that compute with many images.
func (f *imageFlags) speedFlags(c *cobra.Command) {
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
	lightHint string        // completes "FILE is light at its border, "; "" if that does no harm
	window    job.Intensity // that the network was trained with

	calibrated CalibratedJSON
	search     data.Search
}

// withClassifier calls do with the network that a name means.
func (f *imageFlags) withClassifier(c *cobra.Command, name string, do func(classifier) error) error {
	return f.withNetwork(c, name, func(t *inspect.Trained, s subject) error {
		if err := s.prepare(c, t, f.options.Threads); err != nil {
			return err
		}
		m, err := f.classifier(c, t)
		if err != nil {
			return err
		}
		m.calibrated = s.calibrated
		return do(m)
	})
}

func (f *imageFlags) classifier(c *cobra.Command, t *inspect.Trained) (m classifier, err error) {
	f.options.Background = f.data.Background
	if f.options.Values, err = f.data.Reading.Values(); err != nil {
		return m, failure.Usagef("--%w", err)
	}
	if m.Model, err = t.Model(f.options); err != nil {
		return m, failure.Usage(err)
	}
	m.window = t.Recipe.Data.Values.Intensity
	m.search.All = cmp.Or(f.options.Values.Intensity, m.window) != job.Intensity{}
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

// warnIfLight says if an image does not look like the examples that the network was trained on.
func (m classifier) warnIfLight(c *cobra.Command, image infer.ImageInfo) {
	if image.Light && m.lightHint != "" {
		warn(c, "%s is light at its border, %s", image.Name, m.lightHint)
	}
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
		return os.ReadFile(m.Path)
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
		converters, source := newConverters(), sourceOf(found)
		source.Convert = converters.convert(0, func(file []byte) { found.Path, found.Content = "", file })
		in, err := m.Prepare(c.Context(), source)
		image := infer.ImageInfo{Name: found.Name}
		if err == nil {
			image = in.Image()
		}
		if converters.record(0, &image, err) {
			return nil, found, failure.Usage(converters.tally.Missing())
		} else if err != nil {
			return nil, found, cmp.Or(c.Context().Err(), imageError(found.Name, err))
		}
		converters.note(c)
		m.warnIfLight(c, image)
		lost := losses{}
		lost.add(m, image)
		lost.warn(c, 1)
		return in, found, nil
	}
	return nil, data.Image{}, c.Context().Err()
}

// losses counts the images that are read only in part, or unlike the training images, by the reason.
type losses map[string]struct {
	count int
	first string
}

func (l losses) add(m classifier, image infer.ImageInfo) {
	kinds := lists.Map(image.Lost.Kinds(), imagefile.Loss.String)
	if m.window.Low < m.window.High && image.Changes.Values.Intensity == (job.Intensity{}) {
		kinds = append(kinds, fmt.Sprintf("the values have 8 bits, so the network's intensity window %v does not apply: give it files like those it was trained on", m.window))
	}
	for _, kind := range kinds {
		files := l[kind]
		files.count, files.first = files.count+1, cmp.Or(files.first, image.Name)
		l[kind] = files
	}
}

func (l losses) warn(c *cobra.Command, read int) {
	for _, kind := range slices.Sorted(maps.Keys(l)) {
		files := l[kind]
		warn(c, "in %s%s, %v", text.If(read > 1, fmt.Sprintf("%d of %d images, such as ", files.count, read)), files.first, kind)
	}
}

// fewImages is the most images that the warnings about light ones name, or a command's error.
const fewImages = 20

// A survey runs a model on all images below some paths, and counts the results. It shows a progress
// meter, so print only through meter.Above until end is called.
type survey struct {
	c     *cobra.Command
	model classifier
	paths []string
	meter *progress.Meter

	total        atomic.Int64 // 0 until the files are counted
	stopCounting func()
	walkErrors   sync.Map // by the place in the order, until the result of that place has come

	read, unread, light int
	broken              int // those of unread that a converter would not help
	converters          *converters
	lost                losses
	firstErrors         []error
}

func startSurvey(c *cobra.Command, m classifier, what string, paths []string) *survey {
	s := &survey{c: c, model: m, paths: paths, lost: losses{}, converters: newConverters(), meter: progress.Start(c, what, "images")}
	ctx, cancel := context.WithCancel(c.Context())
	var counting sync.WaitGroup
	s.stopCounting = func() { cancel(); counting.Wait() }
	if !progress.Off(c) { // beside the work, because a large tree takes minutes on a slow disk
		counting.Go(func() { s.total.Store(int64(m.search.Count(ctx, paths))) })
	}
	return s
}

// sources has an element for each row. A folder or a container with an error passes as a file, which keeps its place.
func (s *survey) sources() iter.Seq[infer.Source] {
	return func(yield func(infer.Source) bool) {
		place := 0
		for found, err := range s.model.search.Images(s.c.Context(), s.paths, func(text string) { s.meter.Above(func() { note(s.c, text) }) }) {
			if err != nil {
				s.walkErrors.Store(place, err)
			}
			source := sourceOf(found)
			source.Convert = s.converters.convert(place, func([]byte) {})
			place++
			if !yield(source) {
				return
			}
		}
	}
}

// record takes the result of the next source, and returns the error for its row.
func (s *survey) record(image infer.ImageInfo, err error) error {
	place := s.read + s.unread
	s.meter.Set(int64(place+1), s.total.Load())
	switch ofWalk, found := s.walkErrors.LoadAndDelete(place); {
	case found:
		err = ofWalk.(error)
		s.fail(failure.Usage(err))
	case s.converters.record(place, &image, err):
		s.unread++
	case err != nil:
		s.fail(imageError(image.Name, err))
	case image.Light:
		if s.light++; s.light <= fewImages {
			s.meter.Above(func() { s.model.warnIfLight(s.c, image) })
		}
		fallthrough
	default:
		s.read++
		s.lost.add(s.model, image)
	}
	return err
}

func (s *survey) fail(err error) {
	s.unread++
	if s.broken++; s.broken <= fewImages {
		s.firstErrors = append(s.firstErrors, err)
	} else {
		s.meter.Above(func() { warn(s.c, "%v", err) })
	}
}

// complete returns an error if the results are not worth a file.
func (s *survey) complete() error {
	if err := s.c.Context().Err(); err != nil || s.read > 0 {
		return err
	}
	return s.failures()
}

// failures returns the errors of the unread files, or nil.
func (s *survey) failures() error {
	err := errors.Join(s.firstErrors...)
	if s.broken > fewImages {
		err = errors.Join(err, failure.Usagef("%d of %d files cannot be read: the warnings above name the others", s.unread, s.read+s.unread))
	}
	return errors.Join(err, failure.Usage(s.converters.tally.Missing()))
}

func (s *survey) summary() string {
	return text.NumberOf(s.read, "image") + text.If(s.unread > 0, ", and "+text.NumberOf(s.unread, "unreadable file"))
}

func (s *survey) end() {
	s.stopCounting()
	if s.meter.Close(); s.light > fewImages && s.model.lightHint != "" {
		warn(s.c, "%d of %d images are light at their borders, %s", s.light, s.read, s.model.lightHint)
	}
	s.converters.note(s.c)
	s.lost.warn(s.c, s.read)
}

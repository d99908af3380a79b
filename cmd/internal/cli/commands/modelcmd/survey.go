package modelcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli/progress"
	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/search"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/text"
)

// A survey runs a model on all images below some paths. It shows a progress meter, so print only
// through meter.Above until end is called.
type survey struct {
	c       *cobra.Command
	model   classifier
	product product
	inputs  *search.Inputs
	hangUp  func() // ends the requests of inputs
	meter   *progress.Meter

	total int // of the images; 0 if unknown
	tally
}

func startSurvey(c *cobra.Command, m classifier, p product, what string, paths []string) (*survey, error) {
	requests, hangUp := context.WithCancel(c.Context())
	in, err := m.search.Open(requests, paths)
	if err != nil {
		hangUp()
		return nil, failure.Usage(err)
	}
	in.Skip(m.copies)
	s := &survey{c: c, model: m, product: p, inputs: in, hangUp: hangUp, meter: progress.Start(c, what, "images")}
	s.tally = tally{c: c, model: m, above: s.meter.Above}
	return s, nil
}

func (s *survey) note(text string) { s.meter.Above(func() { note(s.c, text) }) }

// all counts the images. Its sequence computes their results, and keeps none. The caller may choose
// another product for that count before it begins the sequence.
func (s *survey) all() iter.Seq2[result, error] {
	ctx := s.c.Context()
	s.total = s.inputs.List(ctx)
	return func(yield func(result, error) bool) {
		s.counted(s.model.results(ctx, s.product, s.inputs, s.inputs.Images(ctx, s.note)))(yield)
	}
}

// counted adds each result to the tally before it yields it.
func (s *survey) counted(results iter.Seq2[result, error]) iter.Seq2[result, error] {
	return func(yield func(result, error) bool) {
		for r, err := range results {
			if err == nil {
				s.add(r)
				s.meter.Set(int64(s.read+s.unread), int64(s.total))
			}
			if !yield(r, err) {
				return
			}
		}
	}
}

// complete returns an error if the results are not worth a file.
func (s *survey) complete() error {
	if err := s.c.Context().Err(); err != nil || s.read > 0 {
		return err
	}
	if err := s.failures(); err != nil {
		return failure.Mark(err, errNoneRead)
	}
	return nil
}

var errNoneRead = errors.New("no image was read")

func (s *survey) end() {
	s.hangUp()
	_ = s.inputs.Close() // nothing was written
	s.meter.Close()
	s.conclude()
}

// fewImages is the most images that the warnings about light ones name, or a command's error.
const fewImages = 20

// A tally counts results, and warns about them.
type tally struct {
	c     *cobra.Command
	model classifier
	above func(print func())

	read, unread, light int
	broken              int  // those of unread that a converter would not help
	lightNamed          bool // the user has already seen the warnings about single light images
	converters          external.Tally
	lost                map[string]loss // by the reason
	outOfRange          rangeTally
	firstErrors         []error
}

// A loss counts the images that are read only in part, or unlike the training images.
type loss struct {
	count int
	first string
}

func (t *tally) add(r result) {
	switch r.fate {
	case fateUnlisted:
		t.fail(failure.Usage(r.why))
	case fateBroken:
		t.fail(imageError(r.name, r.why))
	case fateUnconverted:
		t.unread++
		t.converters.Add(r.name, r.by, r.why)
	case fateLight:
		if t.light++; t.light <= fewImages && !t.lightNamed {
			t.warnLight(r.name)
		}
		fallthrough
	default:
		t.read++
		t.converters.Add(r.name, r.by, nil)
		t.addLosses(r)
		t.outOfRange.add(t.model, r)
	}
}

// warnLight says that an image does not look like the examples that the network was trained on.
func (t *tally) warnLight(name string) {
	if t.model.lightHint != "" {
		t.above(func() { warn(t.c, "%s is light at its border, %s", name, t.model.lightHint) })
	}
}

func (t *tally) addLosses(r result) {
	kinds := lists.Map(r.lost.Kinds(), imagefile.Loss.String)
	if r.unlike != "" {
		kinds = append(kinds, r.unlike)
	}
	for _, kind := range kinds {
		if t.lost == nil {
			t.lost = map[string]loss{}
		}
		t.lost[kind] = loss{t.lost[kind].count + 1, cmp.Or(t.lost[kind].first, r.name)}
	}
}

func (t *tally) fail(err error) {
	t.unread++
	if t.broken++; t.broken <= fewImages {
		t.firstErrors = append(t.firstErrors, err)
	} else {
		t.above(func() { warn(t.c, "%v", err) })
	}
}

// failures returns the errors of the unread files, or nil.
func (t *tally) failures() error {
	err := errors.Join(t.firstErrors...)
	if t.broken > fewImages {
		err = errors.Join(err, failure.Usagef("%d of %d files cannot be read: the warnings above name the others", t.unread, t.read+t.unread))
	}
	return errors.Join(err, failure.Usage(t.converters.Missing()))
}

// conclude prints what holds for many images.
func (t *tally) conclude() {
	if t.light > fewImages && t.model.lightHint != "" {
		warn(t.c, "%d of %d images are light at their borders, %s", t.light, t.read, t.model.lightHint)
	}
	note(t.c, t.converters.Note().String())
	for _, kind := range slices.Sorted(maps.Keys(t.lost)) {
		files := t.lost[kind]
		warn(t.c, "in %s%s, %v", text.If(t.read > 1, fmt.Sprintf("%d of %d images, such as ", files.count, t.read)), files.first, kind)
	}
	if len(t.outOfRange) > 0 {
		warn(t.c, "%s", t.outOfRange.warning(t.model, t.read))
	}
}

// counts are those of an output's images and unreadable files.
type counts struct{ read, unread int }

func (n counts) String() string {
	return text.NumberOf(n.read, "image") + text.If(n.unread > 0, ", and "+text.NumberOf(n.unread, "unreadable file"))
}

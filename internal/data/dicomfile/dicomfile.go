// Package dicomfile reads DICOM files of one frame (NEMA PS3.5 and PS3.10), and registers itself with
// imagefile.
//
// github.com/suyashkumar/dicom interprets the elements. It trusts declared lengths, recurses without
// a limit and logs, so it never sees a user's file: excerpt.go checks the structure, and gives it
// only the elements that are needed. Headers hold personal data, so no error quotes a value.
package dicomfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"

	"github.com/suyashkumar/dicom"
	"github.com/suyashkumar/dicom/pkg/tag"
	"github.com/suyashkumar/dicom/pkg/uid"

	"convoy/internal/data/imagefile"
	"convoy/job"
)

func init() { imagefile.RegisterDICOM(header, samples) }

func header(r io.ReaderAt, size int64) (imagefile.Header, error) {
	m, err := openImage(r, size)
	if err != nil {
		return imagefile.Header{}, err
	} else if isJPEG2000(m.syntax) {
		return imagefile.Header{}, errNeedsConverter
	}
	return m.header(), nil
}

func (m *image) header() imagefile.Header {
	const sample = 4 // bytes of a float32
	h := imagefile.Header{Height: m.height, Width: m.width, Depth: m.depth(), PixelBytes: m.channels() * max(sample, m.allocated/8)}
	if m.channels() > 1 { // all colours become floats, also those of 8 bits
		h.ExtraBytes = int64(m.height) * int64(m.width) * int64(h.PixelBytes)
	}
	return h
}

func samples(content []byte, chosen job.Bands) (*imagefile.Samples, error) {
	m, err := openImage(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, err
	}
	from, err := imagefile.ChooseBands(chosen, m.channels())
	if err != nil {
		return nil, err
	}
	s, err := m.values()
	if err != nil {
		return nil, err
	}
	all := s.Bands
	s.Bands = nil
	for _, band := range from {
		s.Bands = append(s.Bands, all[band])
	}
	return s, nil
}

// Subject says whom a file is about. Its fields are personal data, and may be empty.
type Subject struct{ ID, Name, Study string }

// Describe reads a file's header. noImage is true for a sound file of another kind, such as a report
// or a DICOMDIR. A damaged file counts as an image, so that decoding reports it.
func Describe(files fs.FS, path string) (about Subject, noImage bool) {
	source, err := files.Open(path)
	if err != nil {
		return Subject{}, false
	}
	defer func() { _ = source.Close() }() // only read
	info, err := source.Stat()
	r, is := source.(io.ReaderAt)
	if err != nil || !is {
		return Subject{}, false
	}
	return DescribeContent(r, info.Size())
}

// DescribeContent is Describe for an open file.
func DescribeContent(r io.ReaderAt, size int64) (about Subject, noImage bool) {
	f, err := open(r, size)
	if err != nil {
		return Subject{}, false
	}
	return Subject{f.text(tag.PatientID), f.text(tag.PatientName), f.text(tag.StudyInstanceUID)}, f.isNoImage()
}

// file is a DICOM file that has been read up to its pixels.
type file struct {
	elements
	*excerpt
}

var errHeader = errors.New("its header is malformed")

func open(r io.ReaderAt, size int64) (*file, error) {
	x, err := newExcerpt(r, size)
	if err != nil {
		return nil, err
	}
	p, err := dicom.NewParser(bytes.NewReader(x.kept), int64(len(x.kept)), nil)
	if err != nil {
		return nil, errHeader
	}
	p.SetTransferSyntax(x.order, true)
	for f := (&file{excerpt: x}); ; {
		e, err := p.Next()
		if errors.Is(err, dicom.ErrorEndOfDICOM) {
			return f, nil
		} else if err != nil {
			return nil, errHeader
		}
		f.elements = append(f.elements, e)
	}
}

// isNoImage tells an object without pixels from an image that is cut off before them.
func (f *file) isNoImage() bool {
	class := cmp.Or(f.class, f.text(tag.SOPClassUID))
	if f.pixels.Tag != (tag.Tag{}) || class == "" {
		return false
	}
	if known, err := uid.Lookup(class); err == nil {
		return !strings.Contains(known.Name, "Image Storage")
	}
	return f.value(tag.Rows) == nil
}

// elements are those of a data set, or of an item in a sequence.
type elements []*dicom.Element

func (all elements) value(t tag.Tag) any {
	for _, e := range all {
		if e.Tag == t {
			return e.Value.GetValue()
		}
	}
	return nil
}

func (all elements) text(t tag.Tag) string {
	values, _ := all.value(t).([]string)
	return strings.TrimSpace(strings.Join(values, `\`))
}

func (all elements) integers(t tag.Tag) []int {
	values, _ := all.value(t).([]int)
	return values
}

func (all elements) integer(t tag.Tag, otherwise int) int {
	if values := all.integers(t); len(values) > 0 {
		return values[0]
	}
	return otherwise
}

// number reads a decimal string.
func (all elements) number(t tag.Tag, otherwise float64) (float64, error) {
	first, _, _ := strings.Cut(all.text(t), `\`)
	if first == "" {
		return otherwise, nil
	}
	v, err := strconv.ParseFloat(strings.TrimSpace(first), 64)
	if err != nil || !(v > -1e19 && v < 1e19) { // which keeps the rescaled values within float32
		return 0, fmt.Errorf("its %s is not a usable number", tag.MustFind(t).Keyword)
	}
	return v, nil
}

// item returns the first item of a sequence, or nil.
func (all elements) item(t tag.Tag) elements {
	items, _ := all.value(t).([]*dicom.SequenceItemValue)
	if len(items) == 0 {
		return nil
	}
	inner, _ := items[0].GetValue().([]*dicom.Element)
	return inner
}

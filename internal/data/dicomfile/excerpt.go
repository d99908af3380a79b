package dicomfile

import (
	"bufio"
	"cmp"
	"compress/flate"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/suyashkumar/dicom/pkg/tag"
	"github.com/suyashkumar/dicom/pkg/uid"

	"convoy/internal/data/imagefile"
)

// wanted lists the elements that the library gets, besides wantedSequences.
var wanted = []tag.Tag{
	tag.SOPClassUID, tag.Modality, tag.PatientName, tag.PatientID, tag.StudyInstanceUID,
	tag.SamplesPerPixel, tag.PhotometricInterpretation, tag.PlanarConfiguration, tag.NumberOfFrames, tag.Rows, tag.Columns,
	tag.BitsAllocated, tag.BitsStored, tag.HighBit, tag.PixelRepresentation, tag.PixelPaddingValue, tag.PixelPaddingRangeLimit,
	tag.RescaleIntercept, tag.RescaleSlope, tag.RescaleType, tag.LUTDescriptor, tag.LUTData,
	tag.RedPaletteColorLookupTableDescriptor, tag.RedPaletteColorLookupTableData,
	tag.GreenPaletteColorLookupTableData, tag.BluePaletteColorLookupTableData,
}

// Of these sequences, the library gets the first item.
var wantedSequences = []tag.Tag{
	tag.ModalityLUTSequence, tag.SharedFunctionalGroupsSequence, tag.PerFrameFunctionalGroupsSequence, tag.PixelValueTransformationSequence,
}

// These limit the work that a header can ask for.
const (
	maxNesting  = 32 // sequences in one another
	maxElements = 1 << 21
	maxKept     = 1 << 20  // bytes; three palettes have 384 KiB
	maxInflated = 64 << 20 // bytes before the pixels
)

var errLarge = imagefile.Unsupported("the header of this DICOM file is too large, or nested too deeply: save the image again without its private elements")

// keptStart tells the library that the elements have no VR, so that it does not guess.
var keptStart = strings.Repeat("\x00", 128) + "DICM\x02\x00\x00\x00UL\x04\x00\x1a\x00\x00\x00\x02\x00\x10\x00UI\x12\x00" + uid.ImplicitVRLittleEndian + "\x00"

// An excerpt has what is needed of a file's header.
type excerpt struct {
	*stream        // at the value of pixels
	kept    []byte // a small, sound DICOM file
	pixels  element
	syntax  string // the UID of the transfer syntax
	class   string // the UID of the SOP class, if the file's meta information has it
}

// startExcerpt reads a file's meta information.
func startExcerpt(r io.ReaderAt, size int64) (*excerpt, error) {
	source := io.NewSectionReader(r, 0, size)
	x := &excerpt{stream: &stream{in: bufio.NewReader(source), source: source, left: size, order: binary.LittleEndian}, kept: []byte(keptStart)}
	if head, _ := x.in.Peek(132); len(head) == 132 && string(head[128:]) == "DICM" { // next reports a failure
		if err := x.skip(132); err != nil {
			return nil, err
		}
	}
	return x, x.readMeta()
}

// newExcerpt reads a file up to its pixels, or to its end if it has none.
func newExcerpt(r io.ReaderAt, size int64) (*excerpt, error) {
	x, err := startExcerpt(r, size)
	if err != nil {
		return nil, err
	}
	x.chooseCoding()
	for !x.ended() {
		e, err := x.next()
		if err != nil {
			return nil, err
		}
		if e.Tag == tag.PixelData || e.Tag == tag.FloatPixelData || e.Tag == tag.DoubleFloatPixelData {
			x.pixels = e
			break
		}
		if err := x.pass(e, true, 0); err != nil {
			return nil, err
		}
	}
	if x.source == nil {
		x.left = math.MaxUint32 // the size of the image limits the rest
	}
	return x, nil
}

// readMeta reads group 2, which is always little-endian.
func (x *excerpt) readMeta() error {
	for {
		if group, _ := x.in.Peek(2); string(group) != "\x02\x00" { // next reports a failure
			return nil
		}
		e, err := x.next()
		if err != nil {
			return err
		}
		into := map[tag.Tag]*string{tag.TransferSyntaxUID: &x.syntax, tag.MediaStorageSOPClassUID: &x.class}[e.Tag]
		if into == nil {
			err = x.skip(e.length)
		} else {
			var value []byte
			value, err = x.read(nil, e.length)
			*into = strings.Trim(string(value), "\x00 ")
		}
		if err != nil {
			return err
		}
	}
}

// chooseCoding lets the first element say whether there are VRs, since some files declare that wrongly.
func (x *excerpt) chooseCoding() {
	if x.syntax == uid.DeflatedExplicitVRLittleEndian {
		x.in, x.source, x.left = bufio.NewReader(flate.NewReader(x.in)), nil, maxInflated
	}
	first, _ := x.in.Peek(6) // next reports a failure
	x.implicit = len(first) == 6 && !isVR(first[4:])
	if x.syntax == uid.ExplicitVRBigEndian || x.syntax == "" && !x.implicit && len(first) > 0 && first[0] == 0 {
		x.order = binary.BigEndian
	}
}

// pass reads the value of e, and keeps it if it is wanted.
func (x *excerpt) pass(e element, keep bool, depth int) (err error) {
	switch sequence := keep && slices.Contains(wantedSequences, e.Tag); {
	case e.Group == tag.Item.Group:
		return errHeader
	case sequence || e.length == undefined:
		return x.passSequence(e, sequence, depth+1)
	case !keep || !slices.Contains(wanted, e.Tag):
		return x.skip(e.length)
	case int64(len(x.kept))+e.length > maxKept:
		return cmp.Or(x.has(e.length), errLarge)
	}
	x.keep(true, e.Tag, e.length)
	x.kept, err = x.read(x.kept, e.length)
	return err
}

func (x *excerpt) passSequence(e element, keep bool, depth int) error {
	if depth > maxNesting || len(x.kept) > maxKept {
		return errLarge
	}
	if e.vr == "UN" { // a program that did not know the element has left it as it was
		defer func(implicit bool, order byteOrder) { x.implicit, x.order = implicit, order }(x.implicit, x.order)
		keep = keep && x.order == binary.LittleEndian
		x.implicit, x.order = true, binary.LittleEndian
	}
	x.keep(keep, e.Tag, undefined)
	defer x.keep(keep, tag.SequenceDelimitationItem, 0)
	return x.within(e.length, tag.SequenceDelimitationItem, func(item element) error {
		if item.Tag != tag.Item {
			return errHeader
		} else if !keep && item.length != undefined {
			return x.skip(item.length)
		}
		first := keep
		keep = false
		x.keep(first, tag.Item, undefined)
		defer x.keep(first, tag.ItemDelimitationItem, 0)
		return x.within(item.length, tag.ItemDelimitationItem, func(inner element) error { return x.pass(inner, first, depth) })
	})
}

func (x *excerpt) keep(really bool, t tag.Tag, length int64) {
	if really {
		x.kept = x.order.AppendUint32(x.order.AppendUint16(x.order.AppendUint16(x.kept, t.Group), t.Element), uint32(length))
	}
}

type byteOrder interface {
	binary.ByteOrder
	binary.AppendByteOrder
}

// stream reads elements, and checks their lengths.
type stream struct {
	in       *bufio.Reader
	source   *io.SectionReader // of in; nil if that inflates
	left     int64             // bytes
	order    byteOrder
	implicit bool
	count    int // of elements
}

// element is what comes before a value.
type element struct {
	tag.Tag
	vr     string // the value representation; may be ""
	length int64
}

const undefined = int64(tag.VLUndefinedLength)

func isVR(b []byte) bool { return b[0] >= 'A' && b[0] <= 'Z' && b[1] >= 'A' && b[1] <= 'Z' }

// longVRs have a length of 32 bits.
var longVRs = []string{"OB", "OD", "OF", "OL", "OV", "OW", "SQ", "SV", "UC", "UN", "UR", "UT", "UV"}

func (s *stream) ended() bool {
	_, err := s.in.Peek(1)
	return errors.Is(err, io.EOF)
}

func (s *stream) next() (e element, err error) {
	if s.count++; s.count > maxElements {
		return e, errLarge
	}
	b, err := s.read(make([]byte, 0, 12), 8)
	if err != nil {
		return e, err
	}
	e.Group, e.Element = s.order.Uint16(b), s.order.Uint16(b[2:])
	if s.implicit || e.Group == tag.Item.Group || !isVR(b[4:]) {
		e.length = int64(s.order.Uint32(b[4:]))
		return e, nil
	}
	e.vr, e.length = string(b[4:6]), int64(s.order.Uint16(b[6:]))
	if !slices.Contains(longVRs, e.vr) {
		return e, nil
	}
	if b, err = s.read(b, 4); err == nil {
		e.length = int64(s.order.Uint32(b[8:]))
	}
	return e, err
}

// within calls see for the elements in a value, which ends after length bytes or at a delimiter.
func (s *stream) within(length int64, delimiter tag.Tag, see func(element) error) error {
	end := s.left - length
	for length == undefined || s.left > end {
		e, err := s.next()
		if err != nil || e.Tag == delimiter {
			return err
		}
		if err := see(e); err != nil {
			return err
		}
	}
	if s.left < end {
		return errHeader
	}
	return nil
}

// has returns an error if fewer than n bytes are left.
func (s *stream) has(n int64) error {
	switch {
	case n <= s.left:
		return nil
	case s.source == nil:
		return errLarge
	}
	return io.ErrUnexpectedEOF
}

// read appends n bytes to b, which grows only as they come.
func (s *stream) read(b []byte, n int64) ([]byte, error) {
	if err := s.has(n); err != nil {
		return nil, err
	}
	for s.left -= n; n > 0; {
		step := int(n)
		if s.source == nil {
			step = int(min(n, int64(max(len(b), 1<<16))))
		}
		b = slices.Grow(b, step)[:len(b)+step]
		if _, err := io.ReadFull(s.in, b[len(b)-step:]); err != nil {
			return nil, err
		}
		n -= int64(step)
	}
	return b, nil
}

func (s *stream) skip(n int64) error {
	if err := s.has(n); err != nil {
		return err
	}
	s.left -= n
	if s.source == nil || n <= int64(s.in.Buffered()) {
		_, err := s.in.Discard(int(n))
		return err
	}
	_, err := s.source.Seek(-s.left, io.SeekEnd)
	s.in.Reset(s.source)
	return err
}

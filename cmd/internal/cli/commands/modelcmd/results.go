package modelcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"iter"

	"convoy/data"
	"convoy/digest"
	"convoy/infer"
	"convoy/internal/data/external"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/search"
	"convoy/internal/lists"
)

// A product is what a command computes for each image: a row of its output.
type product interface {
	// rows runs the model. It writes the row of each image that it can read, and then yields the image.
	rows(ctx context.Context, m *infer.Model, sources iter.Seq[infer.Source], to io.Writer) iter.Seq2[processed, error]
	// unread writes the row of a file that cannot be read. That may be empty.
	unread(to io.Writer, name string, why error) error
}

// A processed is an image that has passed through the model, with what the command's warnings say about it.
type processed struct {
	infer.ImageInfo
	outliers []outlier
}

// A fate says what has become of an image.
type fate byte

const (
	fateRead        fate = iota
	fateLight            // read, and light at its border
	fateBroken           // the image cannot be read
	fateUnlisted         // a folder or a container cannot be read; the error names it
	fateUnconverted      // no installed converter reads the format
)

// A result has an image's row, and what the summary and the warnings say about it.
type result struct {
	name        string
	prefixBytes int // of name: see search.Image.Prefix
	fate        fate
	why         error // nil if the image was read
	lost        imagefile.Loss
	by          external.Program
	unlike      string // see infer.ImageInfo
	outliers    []outlier
	row         []byte // valid until the next result

	// These are not encoded.
	content  uint64        // digest.Bytes of the file
	original *search.Image // only if the command copies it
	vanished error         // see search.Image.Vanished
}

// resultEncoding is the version of appendTo. It tells apart the parts of builds that name no release.
const resultEncoding = 3

// appendTo encodes r for a part.
func (r result) appendTo(b []byte) []byte {
	var why []byte
	if missing, is := errors.AsType[external.Missing](r.why); is {
		why = missing.Bytes()
	} else if r.why != nil {
		why = []byte(r.why.Error())
	} else {
		why = []byte(r.unlike)
	}
	b = append(b, byte(r.fate), byte(r.lost), byte(r.by))
	b = appendOutliers(b, r.outliers)
	for _, n := range [...]int{r.prefixBytes, len(r.name), len(why)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return append(append(append(b, r.name...), why...), r.row...)
}

// decodeResult is the inverse of appendTo. A part's checksums vouch for b.
func decodeResult(b []byte) (r result, err error) {
	r = result{fate: fate(b[0]), lost: imagefile.Loss(b[1]), by: external.Program(b[2])}
	b = b[3:]
	r.outliers = cutOutliers(&b)
	r.prefixBytes = cutNumber(&b)
	nameBytes, whyBytes := cutNumber(&b), cutNumber(&b)
	r.name = string(b[:nameBytes])
	why := b[nameBytes:][:whyBytes]
	r.row = b[nameBytes+whyBytes:]
	switch r.fate {
	case fateUnconverted:
		r.why, err = external.ParseMissing(why)
	case fateBroken, fateUnlisted:
		r.why = errors.New(string(why))
	default:
		r.unlike = string(why)
	}
	return r, err
}

// cutNumber reads and removes what binary.AppendUvarint has written.
func cutNumber(b *[]byte) int {
	value, n := binary.Uvarint(*b)
	*b = (*b)[n:]
	return int(value)
}

// A reading is an image on its way through the model.
type reading struct {
	converters *external.Programs
	found      search.Image       // without its content
	converted  external.Converted // without its file
	content    uint64
	original   *search.Image
}

// convert is infer.Source.Convert. It passes the user's HEIC, AVIF, JPEG XL and JPEG 2000 files to
// installed programs. `model serve` must not use it.
func (r *reading) convert(ctx context.Context, file []byte) (_ []byte, err error) {
	r.content = digest.Bytes(file)
	if !external.Needed(bytes.NewReader(file)) {
		return file, nil
	}
	r.converted, err = r.converters.Convert(ctx, file)
	file, r.converted.File = r.converted.File, nil
	return file, err
}

// result takes what the model has returned. It leaves the row empty.
func (r *reading) result(image processed, err error) result {
	done := result{name: image.Name, prefixBytes: len(r.found.Prefix), why: err, content: r.content, original: r.original}
	switch {
	case r.found.Err != nil:
		done.fate, done.why = fateUnlisted, r.found.Err
	case err == nil:
		done.lost, done.by = image.Lost|r.converted.Lost, r.converted.By
		done.unlike, done.outliers = image.Unlike, image.outliers
		if image.Light {
			done.fate = fateLight
		}
	case errors.As(err, new(external.Missing)):
		done.fate = fateUnconverted
	default:
		done.fate = fateBroken
		if r.content == 0 { // the file was not read
			done.vanished = r.found.Vanished(err)
		}
	}
	return done
}

// results yields a result for each image. A folder or a container with an error passes as a file,
// which keeps its place. An error, such as that of ctx, ends the sequence.
func (m classifier) results(ctx context.Context, p product, in *search.Inputs, images iter.Seq[search.Image]) iter.Seq2[result, error] {
	return func(yield func(result, error) bool) {
		var readings lists.Queue[*reading]
		converters := external.Installed()
		sources := func(yield func(infer.Source) bool) {
			for found := range in.Download(images) {
				r := &reading{converters: converters, found: found}
				r.found.Content, r.found.Pixels = nil, nil
				if m.copies != nil {
					r.original = new(found)
				}
				source := sourceOf(data.Image{Name: found.Name, Path: found.Path, Content: found.Content, Pixels: found.Pixels})
				source.Convert = r.convert
				if readings.Push(r); !yield(source) {
					return
				}
			}
		}
		var row bytes.Buffer
		for image, err := range p.rows(ctx, m.Model, sources, &row) {
			if ctx.Err() != nil {
				break
			}
			next, _ := readings.Pop()
			r := next.result(image, err)
			var errRow error
			if r.why != nil {
				row.Reset()
				errRow = p.unread(&row, r.name, r.why)
			}
			r.row = row.Bytes()
			if !yield(r, errRow) || errRow != nil {
				return
			}
			row.Reset()
		}
		if err := cmp.Or(ctx.Err(), in.Err()); err != nil {
			yield(result{}, err)
		}
	}
}

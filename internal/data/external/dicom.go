package external

import (
	"bytes"
	"context"
	"errors"
	"io"

	"convoy/internal/data/dicomfile"
	"convoy/internal/data/imagefile"
	"convoy/job"
)

// A converter gets only the codestream of a DICOM file. Its own reader of DICOM would apply a display window,
// and would see the patient's name.

func dicomHeader(file *io.SectionReader) (Header, error) {
	c, err := dicomfile.OpenCompressed(file, file.Size())
	return Header{Header: c.Header, Grey: c.Grey}, err
}

// convertDICOM returns an uncompressed DICOM file with the header h.
func (p *Programs) convertDICOM(ctx context.Context, h Header, content []byte) ([]byte, Program, error) {
	c, err := dicomfile.OpenCompressed(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, 0, explained(h.Format, err)
	}
	stream, inner, signed, err := unsignedCodestream(c)
	if err != nil {
		return nil, 0, explained(h.Format, err)
	}
	decoded, by, err := p.firstThatReads(ctx, inner, stream)
	if err != nil {
		return nil, 0, err
	}
	s, err := imagefile.ReadSamples(decoded, job.Bands{})
	if err != nil {
		return nil, 0, err
	}
	var shift int // converters scale fewer than 8 bits to 255
	var half uint16
	if inner.bits < 8 {
		shift = 8 - inner.bits
	}
	if signed {
		half = 1 << (inner.bits - 1)
	}
	planes := make([][]uint16, c.Samples)
	for k := range planes {
		planes[k] = make([]uint16, h.pixels())
		for i, v := range s.Bands[k%len(s.Bands)] { // a converter may write an image without colours as grey
			planes[k][i] = uint16(v)>>shift - half
		}
	}
	return c.Uncompressed(planes, inner.bits), by, nil
}

// unsignedCodestream returns the bare codestream of a file, with its header. Converters differ in what they make
// of signed values, so it marks those as unsigned. That only adds half their range (ITU-T T.800, G.1.2).
func unsignedCodestream(c dicomfile.Compressed) (stream []byte, h Header, signed bool, err error) {
	if stream, err = c.Codestream(); err != nil {
		return nil, h, false, err
	}
	if !bytes.HasPrefix(stream, []byte(codestreamStart)) { // some programs store the container too
		b := firstOf(boxes(bytes.NewReader(stream), 0, int64(len(stream))), "jp2c")
		stream = stream[b.at:][:b.size]
	}
	h, err = jp2Header(io.NewSectionReader(bytes.NewReader(stream), 0, int64(len(stream))))
	const countAt, componentsAt, componentBytes, sign = 40, 42, 3, 0x80
	switch {
	case errors.As(err, new(tooDeep)):
		return nil, h, false, dicomfile.ErrCodestream
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, h, false, err
	case !h.bare || len(stream) < componentsAt+componentBytes*c.Samples:
		return nil, h, false, damage("its image has no header")
	case err != nil || h.Height != c.Height || h.Width != c.Width || int(stream[countAt+1]) != c.Samples:
		return nil, h, false, damage("its codestream has another size or other channels than its header says")
	}
	depth := stream[componentsAt]
	for k := range c.Samples {
		component := stream[componentsAt+componentBytes*k:][:componentBytes]
		if !bytes.Equal(component, []byte{depth, 1, 1}) { // it is subsampled, or has another depth
			return nil, h, false, dicomfile.ErrCodestream
		}
		component[0] &^= sign
	}
	h.Format = imagefile.DICOM2000
	return stream, h, depth&sign != 0, nil
}

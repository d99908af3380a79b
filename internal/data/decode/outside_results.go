package decode

import (
	"bytes"
	"encoding/gob"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/photo"
	"convoy/internal/data/resize"
	"convoy/internal/data/similar"
	"convoy/internal/data/window"
	"convoy/job"
)

// Three stages would read a file again: the intensity window, the fitting of held-out photos, and the
// comparison of suspected duplicates. For a converter's files they share one conversion.

// prepareExternal is prepare for a file that needs a converter.
func (c conversion) prepareExternal(content []byte, h imagefile.Header) ([]byte, read, error) {
	x, sum := c.outside, digest.Of(content)
	converted, err := x.convert(content, sum)
	if err != nil {
		return nil, read{}, err
	}
	if summary := c.summary; summary != nil {
		c.summary = func(m resize.Planes) []byte {
			x.hold(fact{sum, "comparable"}, func() []byte { return photo.EncodeFitted(similar.Reduced(m)) })
			return summary(m)
		}
	}
	if x.fitFor.Fit != "" {
		c.reduced = func(m *imagefile.Image, stored []byte) { c.fitEarly(sum, m, stored) }
	}
	b, r, err := c.decode(converted.File, h)
	r.by, r.lost = converted.By, r.lost|converted.Lost
	return b, r, err
}

// fitEarly fits a photo before it is known whether it is held out, and for a grey one whether its set is grey.
// If it fails, loadExternal says why.
func (c conversion) fitEarly(sum digest.Sum, m *imagefile.Image, reduced []byte) {
	for _, channels := range []int{1, 3} {
		shape := dataset.Shape{Channels: channels, Height: c.Height, Width: c.Width}
		if channels < m.Channels || channels == 1 && c.RGB || shape.Bytes() > largestFitted {
			continue
		}
		if f, err := newFitter(c.outside.fitFor, shape, c); err == nil {
			_, _ = f.fitAndRemember(sum, m, reduced)
		}
	}
}

func (f fitter) fitAndRemember(sum digest.Sum, m *imagefile.Image, reduced []byte) ([]byte, error) {
	fitted, err := f.fitDecoded(*m, reduced)
	if err == nil {
		f.to.outside.remember(fact{sum, f.settings()}, fitted)
	}
	return fitted, err
}

// loadExternal is load for a file that needs a converter.
func (f fitter) loadExternal(content, reduced []byte) ([]byte, error) {
	x, sum := f.to.outside, digest.Of(content)
	if fitted, found := x.recall(fact{sum, f.settings()}); found {
		return fitted, nil
	}
	converted, err := x.convert(content, sum) // the reduced photo came from the cache, or the disk is short
	if err != nil {
		return nil, err
	}
	reserved, err := photo.Reserve(x.ctx, converted.Header.Header, int64(len(converted.File)))
	if err != nil {
		return nil, err
	}
	defer reserved.Release()
	m, err := imagefile.Decode(converted.File, f.to.Decoding())
	if err != nil {
		return nil, err
	}
	return f.fitAndRemember(sum, m, reduced)
}

// forComparing returns what prepareExternal has kept of a file for Examples.Original.
func (s *List) forComparing(file File) (m resize.Planes, found bool) {
	if file.by == 0 {
		return m, false
	}
	content, err := s.reread(file)
	stored, found := s.outside.fromSpool(fact{digest.Of(content), "comparable"})
	if err != nil || !found {
		return m, false
	}
	channels, _, _, err := photo.Shape(stored)
	found = err == nil && photo.Decode(&m, stored, channels) == nil
	return m, found
}

// someValues is valuesIn for a file that needs a converter. Decoding must wait for the window, so it holds
// the converter's result.
func (x *outside) someValues(content []byte, depth imagefile.Depth, bands job.Bands) (m window.Image, _ error) {
	sampled := fact{digest.Of(content), "values " + bands.String()}
	if stored, found := x.recall(sampled); found {
		err := gob.NewDecoder(bytes.NewReader(stored)).Decode(&m)
		return m, err
	}
	converted, err := x.convert(content, sampled.of)
	if err != nil {
		return m, err
	}
	x.hold(fact{sampled.of, "converted"}, func() []byte { return append(converted.File, byte(converted.By)) })
	if m, err = valuesIn(converted.File, depth, bands); err != nil {
		return m, err
	}
	var stored bytes.Buffer
	if err = gob.NewEncoder(&stored).Encode(m); err == nil {
		x.remember(sampled, stored.Bytes())
	}
	return m, err
}

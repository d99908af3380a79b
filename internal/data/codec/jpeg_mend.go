package codec

import (
	"bytes"
	"slices"
)

// Cameras bend the standard in ways that libjpeg accepts. The decoders stay strict, so that a
// stored photo has one form, and such a file is rewritten for them.

// These markers do not affect the pixels.
const (
	markTemporary  = 0x01
	markArithmetic = 0xcc
	markLines      = 0xdc
)

// Bent reports whether a JPEG file has all its scans, and Mend would change it. It decodes nothing.
func Bent(file []byte) bool {
	m := mender{rest: file}
	return m.rewrite() == nil && !bytes.HasPrefix(file, m.out)
}

// Mend returns a JPEG file in the standard's form: with Huffman tables, distinct components, restart
// markers in their order, and an end marker; without stray bytes and markers, or a trailer. It
// returns an error unless the file has every bit of every block.
func (c *Codec) Mend(file []byte) ([]byte, error) {
	m := mender{rest: file}
	if err := m.rewrite(); err != nil {
		return nil, err
	}
	c.anyFrame = true
	defer func() { c.anyFrame = false }()
	if err := c.open(m.out); err != nil {
		return nil, err
	}
	for i := range c.components {
		c.components[i].reduce(1, 1)
	}
	// A trailer may have bytes that look like a restart marker.
	if err := c.decodeScans(); err != nil && (err != errUnusual || m.ended || len(m.out)-len(c.rest) < m.lastScan) {
		return nil, err
	}
	data, taken := c.bits.data[:len(c.bits.data)-len(padding)], c.bits.taken()
	used, extra := data[:ceil(taken, 8)], data[ceil(taken, 8):]
	const mostStray = 64 // bytes that webcams leave before the end marker, besides zeros
	switch {
	case !m.ended && len(extra) > 0 && !endsByItself(used, -taken&7, extra):
		return nil, ErrShort
	case m.ended && m.assumed && len(bytes.TrimRight(extra, "\x00")) > mostStray: // it had other tables
		return nil, errDamaged
	}
	end := len(m.out) - len(c.rest) - len(extra) - bytes.Count(extra, []byte{0xff})
	return append(m.out[:end], 0xff, markEnd), nil
}

// endsByItself tells the end of a scan from a trailer that has stood in for missing blocks: nearly all
// bytes are valid codes, also the zeros of an unfinished download. An encoder fills the spare bits of
// its last byte with ones.
func endsByItself(used []byte, spare int, extra []byte) bool {
	ones, last := byte(1<<spare-1), used[len(used)-1]
	inFiller := extra[0] == last && bytes.HasSuffix(used, []byte{last, last, last})
	return last&ones == ones && !inFiller
}

// mender rewrites a file's segments.
type mender struct {
	rest, out []byte

	progressive bool
	ids         []byte                // of the components, as the file has them
	renumbered  bool                  // they were not distinct
	missing     [maxComponents]uint64 // a bit for each coefficient that lacks its last bit
	defined     [256]bool             // Huffman tables, as in standardTables
	restarts    bool

	assumed  bool // the standard's tables were added
	lastScan int  // where its data begins in out
	ended    bool // an end marker follows the last scan
}

func (m *mender) rewrite() error {
	if !IsJPEG(m.rest) {
		return errDamaged
	}
	m.out = append(make([]byte, 0, len(m.rest)+512), 0xff, markStart)
	for m.ids == nil || m.missing != [maxComponents]uint64{} {
		if err := m.copySegment(); err != nil {
			return err
		}
	}
	m.ended = bytes.HasPrefix(m.rest, []byte{0xff, markEnd})
	m.out = append(m.out, 0xff, markEnd)
	return nil
}

func isRestart(marker byte) bool { return marker&^7 == markRestart }

// copySegment copies the next segment, or skips what is none.
func (m *mender) copySegment() error {
	for len(m.rest) > 1 && (m.rest[0] != 0xff || m.rest[1] == 0xff || m.rest[1] <= markTemporary || isRestart(m.rest[1])) {
		m.rest = m.rest[1:]
	}
	marker, whole, rest, err := segment(m.rest)
	if err == errDamaged && m.rest[1] >= markMetadata { // its length is below 2
		m.rest = m.rest[4:]
		return nil
	} else if err != nil {
		return err
	}
	m.rest = rest
	switch b := whole[min(4, len(whole)):]; {
	case marker == markStart && m.ids == nil, marker == markArithmetic, marker == markLines:
		return nil
	case marker == markStart, marker == markEnd:
		return ErrShort
	case marker >= markBaseline && marker <= markProgressive:
		return m.copyFrame(whole)
	case marker == markScan:
		return m.copyScan(slices.Clone(whole))
	case marker == markInterval:
		m.restarts = len(b) == 2 && number(b) > 0
	case marker == markHuffman:
		for len(b) >= 17 {
			n := 17
			for _, count := range b[1:17] {
				n += int(count)
			}
			m.defined[b[0]], b = true, b[min(n, len(b)):]
		}
	}
	m.out = append(m.out, whole...)
	return nil
}

func (m *mender) copyFrame(whole []byte) error {
	f, err := readFrame(whole[1], whole[4:], len(m.rest))
	if err != nil {
		return err
	} else if m.ids != nil {
		return errDamaged
	}
	m.progressive, m.out = f.progressive, append(m.out, whole...)
	list := m.out[len(m.out)-3*f.channels:]
	for i := range f.channels {
		m.renumbered = m.renumbered || slices.Contains(m.ids, list[3*i])
		m.ids, m.missing[i] = append(m.ids, list[3*i]), 1<<64-1
	}
	for i := 0; m.renumbered && i < f.channels; i++ {
		list[3*i] = byte(i + 1)
	}
	return nil
}

func (m *mender) copyScan(whole []byte) error {
	b := whole[4:]
	if len(b) < 6 || len(b) != 4+2*int(b[0]) {
		return errDamaged
	}
	first, last, refines, shift := 0, 63, false, byte(0)
	if end := b[len(b)-3:]; m.progressive {
		first, last, refines, shift = int(end[0]), int(end[1]), end[2]>>4 > 0, end[2]&15
	}
	from := 0
	for entry := range slices.Chunk(b[1:len(b)-3], 2) {
		i := bytes.IndexByte(m.ids[from:], entry[0])
		if i < 0 {
			return errDamaged
		}
		i += from
		if m.renumbered {
			entry[0], from = byte(i+1), i+1
		}
		if shift == 0 {
			m.missing[i] &^= 2<<last - 1<<first
		}
		if first == 0 && !refines {
			m.need(entry[1] >> 4)
		}
		if last > 0 {
			m.need(0x10 | entry[1]&15)
		}
	}
	m.out = append(m.out, whole...)
	m.copyCodes()
	return nil
}

// need adds the standard's table if the file has not defined one.
func (m *mender) need(table byte) {
	if !m.defined[table] {
		m.defined[table], m.assumed, m.out = true, true, append(m.out, standardTables[table]...)
	}
}

// copyCodes copies a scan's data. It keeps only the restart markers between two pieces of data.
// Their numbers do not matter: the decoder misses a lost piece at the end.
func (m *mender) copyCodes() {
	m.lastScan = len(m.out)
	count, pending := byte(0), false
	add := func(codes ...byte) {
		if pending && len(codes) > 0 {
			m.out, count, pending = append(m.out, 0xff, markRestart+count%8), count+1, false
		}
		m.out = append(m.out, codes...)
	}
	for {
		codes, after, _ := bytes.Cut(m.rest, []byte{0xff})
		add(codes...)
		for len(after) > 0 && after[0] == 0xff {
			after = after[1:]
		}
		switch {
		case len(after) == 0:
			m.rest = nil
			return
		case after[0] == 0:
			add(0xff, 0)
		case isRestart(after[0]) && m.restarts:
			pending = len(m.out) > m.lastScan
		default:
			m.rest = m.rest[len(m.rest)-len(after)-1:]
			return
		}
		m.rest = after[1:]
	}
}

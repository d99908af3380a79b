package imagefile

import (
	"bytes"
	"encoding/binary"

	"convoy/internal/job/coding"
	"convoy/job"
)

// These functions find the parts of a file that its decoder leaves out. Damage behind the first
// image ends the search.

func nothingUnread([]byte) Loss { return 0 }

func pngUnread(content []byte) Loss {
	for at := int64(8); at+8 <= int64(len(content)); at += 12 + int64(binary.BigEndian.Uint32(content[at:])) {
		if has(content[at:], 4, "fdAT") {
			return LostFrames
		}
	}
	return 0
}

func gifUnread(content []byte) Loss {
	const extension, descriptor = 0x21, 0x2c
	palette := func(flags byte) int { return int(flags>>7) * 6 << (flags & 7) }
	if len(content) < 13 {
		return 0
	}
	for at, seen := 13+palette(content[10]), false; at+10 < len(content); at++ {
		switch kind := content[at]; {
		case kind == extension:
			at += 2
		case kind == descriptor && !seen:
			at, seen = at+11+palette(content[at+9]), true
		default:
			return lossIf(kind == descriptor, LostFrames)
		}
		for at < len(content) && content[at] > 0 { // blocks of data, each after its length
			at += 1 + int(content[at])
		}
	}
	return 0
}

func webpUnread(content []byte) Loss {
	frames := 0
	err := chunks(fileOf(content), 12, int64(len(content)), func(c chunk) (bool, error) {
		if c.name == "ANMF" {
			frames++
		}
		return frames < 2, nil
	})
	return lossIf(err == nil && frames > 1, LostFrames)
}

func pnmUnread(content []byte) Loss {
	p, err := parsePNM(content)
	if err == nil {
		err = p.each(func(int, int) {})
	}
	return lossIf(err == nil && isPNM(bytes.TrimSpace(p.rest)), LostPages)
}

// jpegUnread finds the further views of a stereo or multi-angle photo (CIPA DC-007). The other
// images that cameras list there are previews and gain maps.
func jpegUnread(content []byte) Loss {
	const tagEntries, entryBytes, multiFrame = 0xb002, 16, 2
	frame, err := readFrame(fileOf(content))
	if err != nil {
		return 0
	}
	d, err := newDirectory(fileOf(frame.pictures))
	if err != nil {
		return 0
	}
	entries, _, err := d.raw(tagEntries)
	for at := entryBytes; err == nil && at+entryBytes <= len(entries); at += entryBytes {
		if byte(d.order.Uint32(entries[at:])>>16) == multiFrame {
			return LostPages
		}
	}
	return 0
}

func tiffUnread(content []byte) Loss {
	lost, _, _ := tiffLosses(content, job.Bands{})
	return lost
}

// tiffLosses returns what is left out with a choice of bands, Image.Bands, and what the pages are.
func tiffLosses(content []byte, chosen job.Bands) (lost Loss, bands int, kind coding.Pages) {
	t, err := parseTIFF(fileOf(content))
	if err != nil {
		return 0, 0, 0
	}
	s := t.stack()
	if chosen != (job.Bands{}) {
		return lossIf(s.more, LostPages), 0, s.kind
	}
	read := max(tiffChannels[t.colours], t.alpha+1)
	if t.colours == asPalette { // without its opacity
		read = 1
	} else if t.depth() != Plain && t.alpha == 0 {
		read = 3
	}
	lost = lossIf(t.samples > read, LostBands)
	if len(s.bands) > 1 {
		lost |= lossIf(s.kind == coding.Channels, LostBands) | lossIf(s.kind != coding.Channels, LostPages)
	}
	if lost != 0 {
		bands = t.samples * len(s.bands)
	}
	return lost | lossIf(s.more, LostPages), bands, s.kind
}

package dataset

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"convoy/internal/data/imagefile"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// Loss lists the files that lose one kind of part.
type Loss struct {
	Kind  imagefile.Loss
	Files []string
	Bands int // how many channels, or pages, all images of the set have to choose from, or 0 if some have none to spare
}

// FirstBands returns the bands from 1 to n, which is at most 3.
func FirstBands(n int) (b job.Bands) {
	for i := range n {
		b[i] = i + 1
	}
	return b
}

// Offers returns choices of bands that together reach the first ones, or nil if there is no choice.
func (l Loss) Offers() (offers []job.Bands) {
	const mostOffers, each = 4, len(job.Bands{})
	for read := 0; l.Bands > 1 && read < l.Bands && len(offers) < mostOffers; read += each {
		var b job.Bands
		for i := range min(each, l.Bands) {
			b[i] = max(0, min(read, l.Bands-each)) + i + 1
		}
		offers = append(offers, b)
	}
	return offers
}

// String says what is lost and, after a colon, what to do.
func (l Loss) String() string {
	if l.Bands < 2 {
		return l.Kind.String()
	}
	offers := lists.Map(l.Offers(), func(b job.Bands) string { return "`--bands " + b.String() + "`" })
	if l.Kind == imagefile.LostPages {
		return fmt.Sprintf("only the first of %d pages is read: "+
			"choose up to three pages, as with %s, or save those that matter as files of their own", l.Bands, strings.Join(offers, " or "))
	}
	return fmt.Sprintf("not all of the %d channels are read: choose up to three, as with %s", l.Bands, strings.Join(offers, " or "))
}

// parts has the reasons of LeftOut for the losses that qualify a result.
var parts = map[string]imagefile.Loss{"channels": imagefile.LostBands, "pages": imagefile.LostPages, "frames": imagefile.LostFrames}

// Reason returns the reason of LeftOut for l, or "" if it has none.
func (l Loss) Reason() string {
	for reason, kind := range parts {
		if kind == l.Kind {
			return reason
		}
	}
	return ""
}

// IsPart reports whether a reason of LeftOut is for a part of images.
func IsPart(reason string) bool { return parts[reason] != 0 }

// LeftOutParts returns the counts of the images that lack channels, pages or frames.
func LeftOutParts(losses []Loss) (all []LeftOut) {
	for _, reason := range slices.Sorted(maps.Keys(parts)) {
		for _, l := range losses {
			if l.Kind == parts[reason] {
				all = append(all, LeftOut{Reason: reason, Images: len(l.Files), Where: fmt.Sprintf("such as %.80s", l.Files[0]), Bands: l.Bands})
			}
		}
	}
	return all
}

func (l LeftOut) loss() Loss { return Loss{Kind: parts[l.Reason], Bands: l.Bands} }

func (l LeftOut) partString() string {
	return printable.Text(fmt.Sprintf("In %s, %s, %v%s", text.NumberOf(l.Images, "image"), l.Where, l.loss(), text.If(l.Imported, "; that needs a new import")))
}

package imagefile

import "strings"

// Loss is a set of parts that a file has, and its decoded pixels lack.
type Loss uint8

// These are the kinds of losses.
const (
	LostPages      Loss = 1 << iota // further images of a TIFF, PNM or MPO file, other than thumbnails and channels
	LostFrames                      // further frames of an animation
	LostBands                       // channels besides grey, RGB or CMYK and their opacity; or pages that the file calls channels
	LostInBlend                     // most pixels are translucent, so the alpha channel may be a band of data
	LostUnderAlpha                  // all pixels are transparent, but have different colours
	LostOnWhite                     // the image is visible only on a black background
	LostOnBlack                     // the image is visible only on a white background
	LostInWindow                    // the intensity window was made for other values
)

const removeAlpha = "read only the colours with --bands 1,2,3, or with --bands 1 if they are grey"

var lossTexts = map[Loss]string{
	LostPages:      "only the first of several pages, slices or time points is read: " + splitPages,
	LostFrames:     "only the first frame of an animation is read: " + splitPages,
	LostBands:      "further channels are not read: " + chooseBands,
	LostInBlend:    "the alpha channel looks like data, such as infrared or depth, and fades the colours into the background: " + removeAlpha,
	LostUnderAlpha: "all pixels are transparent, so their colours are lost: " + removeAlpha,
	LostOnWhite:    "the content is in the alpha channel, and vanishes on white: train, import or predict with --background black",
	LostOnBlack:    "the content is in the alpha channel, and vanishes on black: train, import or predict with --background white",
	LostInWindow:   "the values lie outside the intensity window, so little of the image is left: --intensity LOW:HIGH sets another",
}

const splitPages = "save those that matter as files of their own"

const chooseBands = "choose up to three with --bands"

// Kinds returns each loss of the set alone.
func (l Loss) Kinds() (kinds []Loss) {
	for kind := LostPages; kind != 0; kind <<= 1 {
		if l&kind != 0 {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// String says for each kind what is lost and, after a colon, what to do.
func (l Loss) String() string {
	var texts []string
	for _, kind := range l.Kinds() {
		texts = append(texts, lossTexts[kind])
	}
	return strings.Join(texts, "; ")
}

// Unread returns the pages, frames and bands that Decode leaves out of a readable file.
func Unread(content []byte) Loss {
	found, _, err := open(fileOf(content))
	if err != nil {
		return 0
	}
	return found.unread(content)
}

func lossIf(lost bool, kind Loss) Loss {
	if lost {
		return kind
	}
	return 0
}

package data

import (
	"fmt"
	"strings"
)

// emnist describes one of EMNIST's sets (Cohen, Afshar, Tapson and van Schaik,
// 2017). The files have MNIST's form, but images are transposed, and letters
// are numbered from 1.
type emnist struct {
	classes string // one character for each class
	first   int    // the label of the first class
}

const digitsAndLetters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"

// merged holds the classes of the sets that merge letters whose two cases look
// alike.
const merged = digitsAndLetters + "abdefghnqrt"

var emnistSets = map[string]emnist{
	"balanced": {classes: merged},
	"byclass":  {classes: digitsAndLetters + "abcdefghijklmnopqrstuvwxyz"},
	"bymerge":  {classes: merged},
	"digits":   {classes: "0123456789"},
	"letters":  {classes: "ABCDEFGHIJKLMNOPQRSTUVWXYZ", first: 1},
	"mnist":    {classes: "0123456789"},
}

// emnistOf returns the set with this name in its files' names.
func emnistOf(name string) (e emnist, found bool) {
	_, which, found := strings.Cut(name, "emnist-")
	if found {
		e, found = emnistSets[which]
	}
	return e, found
}

// source makes a set from the files' content: it turns images upright and
// numbers labels from 0.
func (e emnist) source(about Manifest, train, test held) (source, error) {
	about.Classes, about.ClassNames = len(e.classes), strings.Split(e.classes, "")
	for _, split := range []*held{&train, &test} {
		for i, label := range split.labels {
			class := int(label) - e.first
			if class < 0 || class >= about.Classes {
				return source{}, fmt.Errorf("label %d is %d, want %d to %d: the file is damaged or of another set, fetch it again", i, label, e.first, e.first+about.Classes-1)
			}
			split.labels[i] = uint16(class)
		}
		split.rows = split.transposed(about.Height, about.Width)
	}
	about.Height, about.Width = about.Width, about.Height
	return source{about: about, train: train, test: test}, nil
}

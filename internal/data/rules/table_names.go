package rules

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"convoy/internal/data/imagefile"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/formats/csvout"
)

// Labelling tools write the address under which they served an image, not its path.

// pathIn returns the path of the image in an address, as in /local-files/?d=cats/1.png or
// https://host/1.png?signature=…. Other cells stay as they are.
func pathIn(cell string) string {
	before, query, found := strings.Cut(cell, "?")
	if !found {
		return cell
	} else if imagefile.HasEnding(before) {
		return before
	}
	for pair := range strings.SplitSeq(query, "&") {
		if _, value, _ := strings.Cut(pair, "="); imagefile.HasEnding(value) {
			return value
		}
	}
	return cell
}

// uploaded matches the path that Label Studio gives an uploaded file.
var uploaded = regexp.MustCompile(`(?:^|/)upload/(?:\d+/)?[0-9a-f]{8}-([^/]+)$`)

// nameIn returns the tidy name of the image that a cell means. A file with the cell's own name comes first.
func (x *imageIndex) nameIn(cell string) string {
	if x.unescapes && strings.Contains(cell, `\`) && len(x.endingWith(tidy(cell))) == 0 { // as Convoy's tables write a name
		if name := tidy(csvout.Unescaped(cell)); len(x.endingWith(name)) > 0 {
			return name
		}
	}
	if !strings.ContainsAny(cell, "?%+") && !strings.Contains(cell, "upload") || len(x.endingWith(tidy(cell))) > 0 {
		return tidy(cell)
	}
	names := []string{tidy(pathIn(cell))}
	for _, unescape := range []func(string) (string, error){url.PathUnescape, url.QueryUnescape} {
		if name, err := unescape(pathIn(cell)); err == nil {
			names = append(names, tidy(name))
		}
	}
	best, fewest := tidy(cell), 0
	for _, name := range names {
		if found, _ := x.matching(name); len(found) > 0 && (fewest == 0 || len(found) < fewest) {
			best, fewest = name, len(found)
		}
	}
	if m := uploaded.FindStringSubmatch(names[min(1, len(names)-1)]); m != nil && fewest == 0 {
		return x.beforeUpload(m[1])
	}
	return best
}

// beforeUpload returns the name that a file had before an upload removed its spaces and punctuation.
func (x *imageIndex) beforeUpload(name string) string {
	if len(x.endingWith(name)) > 0 {
		return name
	}
	if x.uploads == nil {
		x.uploads = map[string][]string{}
		for _, image := range x.images {
			own := path.Base(image.key)
			if key := strings.Map(inUpload, own); !slices.Contains(x.uploads[key], own) {
				x.uploads[key] = append(x.uploads[key], own)
			}
		}
	}
	if own := x.uploads[strings.ToLower(name)]; len(own) == 1 {
		return own[0]
	}
	return name
}

func inUpload(r rune) rune {
	switch {
	case r == ' ':
		return '_'
	case unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("-_.", r):
		return r
	}
	return -1
}

// meant returns the images that a cell may mean, in order. Do not change the result.
func (x *imageIndex) meant(cell string) []int {
	found, _ := x.matching(x.nameIn(cell))
	return found
}

// inFolder returns those of a row's images that lie in the folder that c names. Do not change the result.
func (x *imageIndex) inFolder(t *labelTable, row int, c *sheet.Column) []int {
	name, folder := x.nameIn(t.Files.Cell(row)), c.Cell(row)
	if folder == "" {
		return nil
	}
	if found, shortened := x.find(path.Join(tidy(folder), name), t, t.splitAt(row)); len(found) > 0 && !shortened {
		return found
	}
	found, _ := x.find(name, t, t.splitAt(row))
	if len(found) > maxAlike {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(found), func(i int) bool {
		return !slices.ContainsFunc(strings.Split(path.Dir(x.images[i].key), "/"), func(part string) bool { return labels.Fold(part) == labels.Fold(folder) })
	})
}

package rules

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/labels"
	"convoy/internal/lists"
)

// No word is added to this file. A layout that is misread gets a rule about its structure, or a flag.

// These are documented conventions, like the names of splits. A folder of markings beside one of images
// is not read.
var (
	imageWords   = words(setOf(strings.Fields("image images img imgs picture pictures photo photos jpegimages data original originals raw")))
	markingWords = words(setOf(strings.Fields("mask masks label labels annotation annotations segmentation segmentations trimap trimaps groundtruth gt bbox boxes")))
)

// These words choose between two readings of the same structure. They also choose the image that a cell means and
// the tables that are read together, which a run's job file does not record. So removing a word would change the
// digests of stored jobs. They do not change how class folders without a table are read.
var (
	// storageWords name folders or tables that only divide the files.
	storageWords = vocabulary(`part pt batch shard chunk split fold folder dir directory subset set dataset archive volume vol disk disc
		drive card upload download export import dump backup run session day week month cam camera dcim file sample bucket block pack
		take shoot roll scan frame video clip seq sequence patient subject case study site all extra more additional of`)
	// thumbnailWords mark smaller copies of images.
	thumbnailWords = vocabulary(thumbnails)
	// companionWords mark images that were derived from others.
	companionWords = vocabulary(thumbnails + ` seg segmented segmap depth depthmap disparity normalmap alpha matte overlay
		superpixel anno annot annotated contour edge heatmap saliency labelid instanceid truth`)
	// asideWords name tables and columns that describe files, not what the images show.
	asideWords = vocabulary(`credit attribution license licence copyright author photographer creator owner user uploader annotator
		size filesize dimension byte kb width height w h resolution channel mode format ext extension hash md sha checksum exif iso
		camera device source url link date time year fold kfold batch part shard folder box bbox landmark roi patient subject group
		session age sex gender title caption comment note description`)
)

// unlabelledWords only raise a question about a class.
var unlabelledWords = vocabulary("unlabeled unlabelled unsorted test")

// words is a set of words in lower case.
type words map[string]bool

const thumbnails = "thumb thumbnail tn preview"

// vocabulary adds the plurals.
func vocabulary(list string) words {
	all := words{}
	for _, word := range strings.Fields(list) {
		all[word], all[word+"s"], all[word+"es"] = true, true, true
	}
	return all
}

// occurIn reports whether a name has one of the words.
func (w words) occurIn(name string) bool {
	return slices.ContainsFunc(dataset.WordsOf(name), func(word string) bool { return w[word] })
}

// spell reports whether a name consists only of the words, as Ground_Truth and raw_images do.
func (w words) spell(name string) bool {
	parts := dataset.WordsOf(name)
	return w[strings.Join(parts, "")] || len(parts) > 0 && len(lists.Where(parts, func(p string) bool { return w[p] })) == len(parts)
}

func isCompanion(name string) bool { return markingWords.spell(name) || companionWords.spell(name) }

// isNamedLikeLabels reports whether a file is called labels, annotations, train or the like.
func isNamedLikeLabels(path string) bool {
	stem, _ := endingOf(filepath.Base(path))
	split, rank := dataset.SplitOf(stem)
	return markingWords.spell(stem) || labels.IsHeading(stem) || split == dataset.Train && rank < 2
}

// isAside reports whether a name says that a table or a column describes files, and does not divide them.
func isAside(name string) bool {
	return slices.ContainsFunc(dataset.WordsOf(name), func(w string) bool { return asideWords[w] && !storageWords[w] })
}

// namedLikeStorage reports for each name whether its words are those of storage. Words that all names
// share do not tell them apart, as in HAM10000_images_part_1.
func namedLikeStorage(names []string) []bool {
	count := map[string]int{}
	for _, name := range names {
		for word := range setOf(dataset.WordsOf(name)) {
			count[word]++
		}
	}
	stores := func(w string) bool { return storageWords[w] || imageWords[w] || dataset.SplitOfWord(w) != "" }
	tells := func(w string) bool { return len(w) > 1 && !stores(w) && count[w] < len(names) }
	return lists.Map(names, func(name string) bool {
		words := dataset.WordsOf(name)
		return dated.MatchString(name) || slices.ContainsFunc(words, stores) && !slices.ContainsFunc(words, tells)
	})
}

// namedLikeStorage reports whether nearly all images have such a name as their label.
func (v view) namedLikeStorage() bool {
	counts, stored := v.counts(), 0
	names := slices.Collect(maps.Keys(counts))
	for i, is := range namedLikeStorage(names) {
		if is {
			stored += counts[names[i]]
		}
	}
	return nearlyAll(stored, len(v))
}

// areSingleWords reports whether each label is one word without a number, unlike batch1 and more_images.
func (v view) areSingleWords() bool {
	for name := range v.counts() {
		if len(dataset.WordsOf(name)) != 1 || digits.MatchString(name) {
			return false
		}
	}
	return true
}

var (
	// dated matches dates, and the folders that cameras make.
	dated = regexp.MustCompile(`^((19|20)\d\d[-_.]?[01]\d([-_.]?[0-3]\d)?|\d\d[-_.]\d\d[-_.]20\d\d)(\D|$)|^[1-9]\d\d[A-Z_]{5}$`)
	// number matches numbers, and hashes and UUIDs, which serve as such.
	number = regexp.MustCompile(`\b[0-9a-f][0-9a-f-]{6,}[0-9a-f]\b|\d+`)
)

// seriesOf groups the indices of names that differ only in numbers, in the order of the names.
func seriesOf(names []string) (series [][]int) {
	at := map[string]int{}
	for i, name := range names {
		key := number.ReplaceAllString(name, "0")
		if _, known := at[key]; !known {
			at[key], series = len(series), append(series, nil)
		}
		series[at[key]] = append(series[at[key]], i)
	}
	return series
}

// areNumbered reports whether names count something other than classes: part1 and part2, but neither 1
// and 2 nor class1 and class2.
func areNumbered(names []string) bool {
	if len(names) < 2 || len(seriesOf(names)) > 1 {
		return false
	}
	return dated.MatchString(names[0]) || len(dataset.WordsOf(names[0])) > 0 && !labels.IsHeading(names[0])
}

var setOf = lists.Set[string]

// namesSplit reports whether a name says no more than a split, as Test and val_images do, and test tube does not.
func namesSplit(name string) bool {
	split, _ := dataset.SplitOf(name)
	saysMore := func(w string) bool { return dataset.SplitOfWord(w) == "" && !imageWords[w] && !storageWords[w] }
	return split != "" && !slices.ContainsFunc(dataset.WordsOf(name), saysMore)
}

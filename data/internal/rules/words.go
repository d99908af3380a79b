package rules

import (
	"regexp"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/internal/lists"
)

// Names are the only evidence of what a folder, a file or a column is for. These lists make a reading
// more or less plausible. A word also stands for its plural.
var (
	// storageWords name folders that only divide the files.
	storageWords = vocabulary(`part pt batch shard chunk split fold folder dir directory subset set dataset archive volume vol disk disc
		drive card upload download export import dump backup run session day week month cam camera dcim file sample bucket block pack
		take shoot roll scan frame video clip seq sequence patient subject case study site all extra more additional of`, imageWords...)
	// ProjectWords name the folders of a repository.
	ProjectWords = vocabulary("doc documentation src asset figure fig static resource example sample demo preview screenshot notebook script readme plot result output")
	// unlabelledWords name folders whose images have no class.
	unlabelledWords = vocabulary("unlabeled unlabelled unsorted")
	// companionWords mark images that were derived from others.
	companionWords = vocabulary(`seg segmented segmap thumb thumbnail tn preview depth depthmap disparity normalmap alpha matte overlay
		superpixel anno annot annotated contour edge heatmap saliency labelid instanceid truth`, markingWords...)
	// annotationWords name folders that hold both tables and masks.
	annotationWords = vocabulary("annotation segmentation groundtruth ground_truth gt")
	// channelWords mark the files of an image that is stored channel by channel.
	channelWords = vocabulary("red green blue yellow r g b c w ch channel band nir ir dapi gfp rfp fitc")
	// viewWords tell the photos of one object apart.
	viewWords = vocabulary("left right front back top bottom side frontal lateral rear")
	// copyWords mark altered copies, which are examples.
	copyWords = vocabulary("copy kopie aug augmented flip flipped mirror mirrored rot rotated crop cropped resized v")
	// cameraWords occur in file names whatever the images show.
	cameraWords = vocabulary("dsc dscn dscf dscp pxl gopr dji imgp cimg pic pict im shot snap snapshot capture screen untitled whatsapp item id no tile patch public private")
	// asideWords name tables and columns that describe files, not what the images show.
	asideWords = vocabulary(`credit attribution license licence copyright author photographer creator owner user uploader annotator
		size filesize dimension byte kb width height w h resolution channel mode format ext extension hash md sha checksum exif iso
		camera device source url link date time year fold kfold batch part shard folder box bbox landmark roi patient subject group
		session age sex gender title caption comment note description`)
)

// words is a set of words in lower case.
type words map[string]bool

func vocabulary(list string, more ...string) words {
	all := words{}
	for _, word := range append(strings.Fields(list), more...) {
		all[word], all[word+"s"], all[word+"es"] = true, true, true
	}
	return all
}

// OccurIn reports whether a name has one of the words.
func (w words) OccurIn(name string) bool {
	return slices.ContainsFunc(dataset.WordsOf(name), func(word string) bool { return w[word] })
}

// endIn reports whether a name's last word is one of the words.
func (w words) endIn(name string) bool {
	all := dataset.WordsOf(name)
	return len(all) > 0 && w[all[len(all)-1]]
}

// Spell reports whether a name is one of the words, such as Ground_Truth.
func (w words) Spell(name string) bool { return w[strings.Join(dataset.WordsOf(name), "")] }

// isEmptyWord reports whether a word says nothing about what images show.
func isEmptyWord(word string) bool {
	return len(word) == 1 || storageWords[word] || ProjectWords[word] || dataset.SplitOfWord(word) != ""
}

// isTelling reports whether a name has a word that may be a class.
func isTelling(name string) bool {
	return slices.ContainsFunc(dataset.WordsOf(name), func(word string) bool {
		return !isEmptyWord(word) && !cameraWords[word] && !copyWords[word] && !companionWords[word]
	})
}

// dated matches dates, and the folders that cameras make.
var dated = regexp.MustCompile(`^((19|20)\d\d[-_.]?[01]\d([-_.]?[0-3]\d)?|\d\d[-_.]\d\d[-_.]20\d\d)(\D|$)|^[1-9]\d\d[A-Z_]{5}$`)

// storageNames reports for each of a folder's subfolders whether its name is that of storage. Words
// that all share do not tell them apart, as in HAM10000_images_part_1.
func storageNames(names []string) []bool {
	count := map[string]int{}
	for _, name := range names {
		for _, word := range slices.Compact(slices.Sorted(slices.Values(dataset.WordsOf(name)))) {
			count[word]++
		}
	}
	return lists.Map(names, func(name string) bool {
		words := dataset.WordsOf(name)
		return dated.MatchString(name) ||
			slices.ContainsFunc(words, func(w string) bool { return len(w) > 1 && isEmptyWord(w) }) &&
				!slices.ContainsFunc(words, func(w string) bool { return !isEmptyWord(w) && count[w] < len(names) })
	})
}

// Folders with these names are not classes. They hold the images of all
// classes, or markings that were drawn on images.
var (
	imageWords   = []string{"image", "images", "img", "imgs", "picture", "pictures", "photo", "photos", "jpegimages", "data", "original", "originals", "raw"}
	markingWords = []string{"mask", "masks", "label", "labels", "annotation", "annotations", "segmentation", "segmentations", "trimap", "trimaps", "groundtruth", "gt", "bbox", "boxes"}
)

// isCalled reports whether a name consists only of the given words, such as
// Ground_Truth.
func isCalled(name string, words []string) bool {
	parts := dataset.WordsOf(name)
	return slices.Contains(words, strings.Join(parts, "")) ||
		len(parts) > 0 && !slices.ContainsFunc(parts, func(p string) bool { return !slices.Contains(words, p) })
}

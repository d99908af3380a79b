//go:build long

package resolutions

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"image"
	"image/color"
	"slices"
	"strings"

	"convoy/data"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// A dataSet describes the files of a data set.
type dataSet struct {
	name     string
	target   string   // is "" for classes, job.TargetSeveral or job.TargetNumbers
	classes  []string // has the names of the classes or targets
	channels int
	// height and width are 0 for photos, which differ in size.
	height, width int
	images        int
	splits        []string // names the subfolders among which the images are dealt
	idx           bool     // the images are in the files of MNIST's format
	imported      bool
	script        bool // the images are in one file, as the Python package writes it for a PyTorch data set
	slow          bool // the quick seeds leave it out
}

var (
	pair    = []string{"cat", "dog"}
	animals = []string{"cat", "dog", "owl"}
	trees   = []string{"ash", "elm", "fir", "oak"}
	numbers = strings.Split("0123456789", "")

	withTest = []string{"train", "train", "train", "test"}
	withVal  = []string{"train", "train", "train", "val", "test"}
)

var dataSets = []option[dataSet]{
	{8, dataSet{name: "digits", classes: numbers, channels: 1, height: 28, width: 28, slow: true}},
	{14, dataSet{name: "grey", classes: animals, channels: 1, height: 16, width: 16, images: 48}},
	{10, dataSet{name: "grey-val", classes: animals, channels: 1, height: 16, width: 16, images: 70, splits: withVal}},
	{14, dataSet{name: "colour", classes: animals, channels: 3, height: 16, width: 16, images: 56, splits: withTest}},
	{8, dataSet{name: "colour-trees", classes: trees, channels: 3, height: 32, width: 32, images: 50, splits: withVal}},
	{6, dataSet{name: "colour-more", classes: append(slices.Clone(animals), "rat"), channels: 3, height: 16, width: 16, images: 50}},
	{16, dataSet{name: "colour-pair", classes: pair, channels: 3, height: 16, width: 16, images: 45}},
	{5, dataSet{name: "wide", classes: pair, channels: 1, height: 72, width: 120, images: 24}},
	{14, dataSet{name: "photos", classes: animals, channels: 3, images: 36}},
	{8, dataSet{name: "photos-pair", classes: pair, channels: 3, images: 35, splits: withVal}},
	{6, dataSet{name: "photos-imported", classes: animals, channels: 3, images: 36, imported: true}},
	{1, dataSet{name: "huge", classes: pair, channels: 1, height: 4096, width: 4096, images: 17, slow: true}},
	{5, dataSet{name: "script", classes: animals, channels: 3, height: 16, width: 16, images: 40, script: true}},
	{3, dataSet{name: "script-tags", target: job.TargetSeveral, classes: animals, channels: 3, height: 16, width: 16, images: 140, script: true}},
	{4, dataSet{name: "script-sizes", target: job.TargetNumbers, classes: []string{"size"}, channels: 3, images: 30, script: true}},
	{8, dataSet{name: "many", classes: numbers, channels: 1, height: 16, width: 16, images: 700, idx: true}},
	{12, dataSet{name: "many-imported", classes: numbers, channels: 1, height: 16, width: 16, images: 6000, idx: true, imported: true, slow: true}},
	{8, dataSet{name: "tags", target: job.TargetSeveral, classes: animals, channels: 3, height: 16, width: 16, images: 40}},
	{8, dataSet{name: "tags-many", target: job.TargetSeveral, classes: animals, channels: 1, height: 16, width: 16, images: 140}},
	{4, dataSet{name: "tags-imported", target: job.TargetSeveral, classes: animals, channels: 3, images: 140, imported: true}},
	{8, dataSet{name: "sizes", target: job.TargetNumbers, classes: []string{"size"}, channels: 3, height: 16, width: 16, images: 40}},
	{8, dataSet{name: "sizes-photos", target: job.TargetNumbers, classes: []string{"size", "age"}, channels: 3, images: 36}},
	{4, dataSet{name: "sizes-imported", target: job.TargetNumbers, classes: []string{"size"}, channels: 1, height: 16, width: 16, images: 40, imported: true}},
	{4, dataSet{name: "sizes-photos-imported", target: job.TargetNumbers, classes: []string{"size"}, channels: 3, images: 36, imported: true}},
}

func dataSetNamed(name string) dataSet {
	return dataSets[slices.IndexFunc(dataSets, func(o option[dataSet]) bool { return o.value.name == name })].value
}

func (s dataSet) hasPhotos() bool  { return s.height == 0 }
func (s dataSet) hasClasses() bool { return s.target == "" }
func (s dataSet) hasNumbers() bool { return s.target == job.TargetNumbers }
func (s dataSet) isBinary() bool   { return s.hasClasses() && len(s.classes) == 2 }
func (s dataSet) isBuiltin() bool  { return s.images == 0 }

// needsResize reports whether a job must give the size to which the images are reduced.
func (s dataSet) needsResize() bool { return s.hasPhotos() && !s.imported || s.height > 1000 }

// dice returns the source of a set's pixels and labels.
func (s dataSet) dice() dice { return newDice(uint64(crc32.ChecksumIEEE([]byte(s.name)))) }

// targetColumn returns the value of data.target_column with which the set's table is read.
func (s dataSet) targetColumn() string {
	if !s.hasNumbers() {
		return ""
	}
	return strings.Join(s.classes, ",")
}

// dataSettings makes a set's files, and returns the settings that name them.
func (w *workspace) dataSettings(s dataSet) []string {
	if s.isBuiltin() {
		return []string{"data=" + s.name}
	}
	dir := "sets/" + s.name
	if s.script {
		path := dir + ".convoy-examples"
		return []string{"data=" + w.fixture(path, func() { w.writeExamples(s, path) })}
	}
	settings := []string{"data=" + w.fixture(dir, func() { w.writeSet(s, dir) })}
	if s.hasNumbers() && !s.imported {
		settings = append(settings, "data.target_column="+s.targetColumn())
	}
	return settings
}

func (w *workspace) writeSet(s dataSet, dir string) {
	d, files := s.dice(), dir
	if s.imported {
		files = "originals/" + s.name
	}
	switch {
	case s.idx:
		w.writeIDX(d, s, files+"/train", s.images)
		w.writeIDX(d, s, files+"/t10k", 50)
	case s.hasClasses():
		w.writeFolders(d, s, files)
	default:
		w.writeTable(d, s, files)
	}
	if !s.imported {
		return
	}
	options := data.Options{Table: job.Table{TargetColumn: s.targetColumn()}}
	if s.hasPhotos() {
		options.Height, options.Width, options.KeepAspect = 24, 24, true
	}
	_, err := data.ImportFiles(w.t.Context(), s.name, files, dir, options)
	must(w.t, err)
}

// writeIDX writes images of noise, so that mirroring them changes no class.
func (w *workspace) writeIDX(d dice, s dataSet, prefix string, n int) {
	pixels, labels := make([]byte, n*s.height*s.width), make([]byte, n)
	for i := range labels {
		labels[i] = byte(i % len(s.classes))
	}
	for i := range pixels {
		pixels[i] = 12*labels[i/(s.height*s.width)] + byte(d.below(128))
	}
	writeFile(w.t, prefix+"-images-idx3-ubyte", datafiles.IDXBytes(datafiles.IDXImages, pixels, n, s.height, s.width))
	writeFile(w.t, prefix+"-labels-idx1-ubyte", datafiles.IDXBytes(datafiles.IDXLabels, labels, n))
}

// writeFolders writes a folder for each class. The first class has twice as many images as another.
func (w *workspace) writeFolders(d dice, s dataSet, dir string) {
	for i := range s.images {
		folder, turn := dir, i
		if len(s.splits) > 0 {
			folder, turn = dir+"/"+s.splits[i%len(s.splits)], i/len(s.splits)
		}
		class := s.classes[max(0, turn%(len(s.classes)+1)-1)]
		writeFile(w.t, fmt.Sprintf("%s/%s/%s.png", folder, class, imageName(d)), w.picture(d, s))
	}
}

// writeTable writes images, and a table with their labels or numbers.
func (w *workspace) writeTable(d dice, s dataSet, dir string) {
	table := "file," + strings.Join(s.classes, ",") + "\n"
	for range s.images {
		name := imageName(d) + ".png"
		writeFile(w.t, dir+"/images/"+name, w.picture(d, s))
		table += name
		for range s.classes {
			if s.hasNumbers() {
				table += fmt.Sprintf(",%d.%d", d.below(90), d.below(10))
			} else {
				table += fmt.Sprintf(",%d", d.below(2))
			}
		}
		table += "\n"
	}
	writeFile(w.t, dir+"/labels.csv", []byte(table))
}

// writeExamples writes a file with the images, an index in JSON lines, and the offset of that index.
func (w *workspace) writeExamples(s dataSet, path string) {
	d, content := s.dice(), []byte("Convoy examples\n")
	header := map[string]any{"count": s.images, "classes": len(s.classes), "class_names": s.classes, "rgb": true, "exact": true}
	if s.hasNumbers() {
		header = map[string]any{"count": s.images, "targets": s.classes, "rgb": true}
	}
	var index bytes.Buffer
	lines := json.NewEncoder(&index)
	must(w.t, lines.Encode(header))
	for i := range s.images {
		picture := w.picture(d, s)
		example := map[string]any{"name": imageName(d), "split": withTest[i%len(withTest)], "offset": len(content), "size": len(picture)}
		switch {
		case s.hasNumbers():
			example["values"] = []int{d.below(90)}
		case !s.hasClasses() && i%5 == 0:
			example["labels"] = []int{0, 2}
		default:
			example["labels"] = []int{i % len(s.classes)}
		}
		must(w.t, lines.Encode(example))
		content = append(content, picture...)
	}
	writeFile(w.t, path, binary.LittleEndian.AppendUint64(slices.Concat(content, index.Bytes()), uint64(len(content))))
}

// unlabelledImages returns a folder with images like those of a set, but without labels.
func (w *workspace) unlabelledImages(s dataSet) string {
	dir := "unlabelled/" + s.name
	return w.fixture(dir, func() {
		d := newDice(1)
		for range 12 {
			writeFile(w.t, dir+"/"+imageName(d)+".png", w.picture(d, s))
		}
	})
}

// imageName returns a name from which no label or group can be read.
func imageName(d dice) string { return fmt.Sprintf("i%09d", d.below(1e9)) }

// picture returns a PNG file with 16×16 tiles of random colours.
func (w *workspace) picture(d dice, s dataSet) []byte {
	height, width := s.height, s.width
	if s.hasPhotos() {
		height, width = 24+d.below(24), 24+d.below(40)
	}
	var tiles [16][16]color.NRGBA
	for i := range 16 * 16 {
		tiles[i/16][i%16] = color.NRGBA{R: byte(d.below(256)), G: byte(d.below(256)), B: byte(d.below(256)), A: 255}
	}
	bounds := image.Rect(0, 0, width, height)
	if s.channels == 1 {
		grey := image.NewGray(bounds)
		for i := range grey.Pix {
			grey.Pix[i] = tiles[i/width*16/height][i%width*16/width].R
		}
		return datafiles.PNG(w.t, grey)
	}
	colour := image.NewNRGBA(bounds)
	for i := range height * width {
		colour.SetNRGBA(i%width, i/width, tiles[i/width*16/height][i%width*16/width])
	}
	return datafiles.PNG(w.t, colour)
}

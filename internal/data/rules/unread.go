package rules

import (
	"cmp"
	_ "embed"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
)

// This file recognises the forms of data sets that Convoy does not read, and says how to convert them.

// ConverterScript is a Python program that converts the unreadSets without a remedy of their own.
//
//go:embed convert.py
var ConverterScript string

// unread describes a form of data sets that Convoy does not read.
type unread struct {
	name  string
	files *regexp.Regexp // matches names in lower case
	// remedy is "" if ConverterScript reads the files. FILE stands for the file's path, quoted for a shell,
	// FOLDER for its folder, quoted for Python, and SPLIT for the split that this names.
	remedy string
}

// More specific names come first.
var unreadSets = []unread{
	{"an archive", regexp.MustCompile(`\.tar\.(z|lz|lz4|lzma|lzo|br)$`), "unpack it with `tar -xf FILE` and name the folder that comes out"},
	{"an archive", regexp.MustCompile(`\.(rar|7z|(zip|7z)\.001)$`), "unpack it with `7z x FILE` and name the folder that comes out"},
	{"an incomplete download", regexp.MustCompile(`\.(part|partial|crdownload|download)$`), "let the browser finish it, or download it again"},
	{
		"Arrow, as save_to_disk writes it", regexp.MustCompile(`\.arrow$`),
		`save each split as Parquet, as in datasets.load_from_disk(FOLDER).to_parquet("parquet/SPLIT.parquet"), and name the folder parquet`,
	},
	{"SVHN in MATLAB's format", regexp.MustCompile(`^(train|test|extra)_32x32\.mat$`), ""},
	{"a MATLAB file", regexp.MustCompile(`\.mat$`), ""},
	{"TensorFlow's TFRecord", regexp.MustCompile(`\.tfrec(ords?)?(-\d+-of-\d+)?(\.gz)?$`), ""},
	{"HDF5", regexp.MustCompile(`\.(h5|hdf5)$`), ""},
	{"an LMDB database", regexp.MustCompile(`^data\.mdb$`), ""},
	{"STL-10's binary version", regexp.MustCompile(`^(train|test|unlabeled)_[xy]\.bin$`), ""},
	{"a PyTorch file", regexp.MustCompile(`\.(pt|pth)$`), ""},
	{"a pickle", regexp.MustCompile(`\.(pkl|pickle)(\.gz)?$`), ""},
}

// UnreadFormError returns an error with the remedy if a file at root, or in its folders down to the
// given depth, belongs to one of the unreadSets. Otherwise it returns nil.
func UnreadFormError(root tree.Location, depth int) error {
	path, u := findUnread(root, depth)
	if path == "" {
		return nil
	}
	split, _ := dataset.SplitOf(filepath.Base(filepath.Dir(path)))
	remedy := strings.NewReplacer("FILE", platform.Quote(path), "FOLDER", strconv.Quote(filepath.Dir(path)), "SPLIT", cmp.Or(split, dataset.Train)).Replace(u.remedy)
	if m, _ := root.Tree.Resolve(path); m != nil {
		return fmt.Errorf("%s holds %s, which is %s: unpack the archive, and name the folder that comes out", m.File, filepath.Base(path), u.name)
	} else if remedy == "" {
		remedy = converting(root.Join(root.Named))
	}
	return fmt.Errorf("%s is %s: %s", path, u.name, remedy)
}

func findUnread(at tree.Location, depth int) (path string, u unread) {
	files := at.Files
	if at.Named == "" {
		files = withIncomplete(at)
	}
	for _, u := range unreadSets {
		for _, name := range files {
			if u.files.MatchString(strings.ToLower(name)) {
				return at.Join(name), u
			}
		}
	}
	if depth == 0 {
		return "", unread{}
	}
	for _, name := range at.Folders[:min(len(at.Folders), tree.MaxWrapped)] {
		if inner, err := at.Inner(name); err == nil {
			if path, u = findUnread(inner, depth-1); path != "" {
				break
			}
		}
	}
	return path, u
}

// converting returns the remedy that runs ConverterScript on a folder or a file. It writes to the
// working directory, since the source's may be read-only.
func converting(source string) string {
	name := filepath.Base(source)
	if full, err := filepath.Abs(source); err == nil {
		name = filepath.Base(full)
	}
	name, _, _ = strings.Cut(strings.TrimLeft(name, `./\`), ".")
	out := cmp.Or(name, "set") + "-converted"
	return fmt.Sprintf("convert the set with `%s | python3 - %s`, and name the folder %s",
		platform.AsCalled("data", "converter"), platform.Command(platform.Operand(source), platform.Operand(out)), out)
}

// withIncomplete returns the files at a location including incomplete downloads, which
// the location leaves out.
func withIncomplete(at tree.Location) []string {
	entries, err := at.ReadDir(".")
	if err != nil {
		return at.Files
	}
	files := slices.Clone(at.Files)
	for _, e := range entries {
		if paths.IsJunk(e.Name(), e.IsDir()) && !strings.HasPrefix(e.Name(), ".") {
			files = append(files, e.Name())
		}
	}
	return files
}

// BoxFormat returns COCO or YOLO if a folder has such labels for object detection
// next to its images, else "". These labels say where objects are, not what a
// image shows.
func BoxFormat(at tree.Location) string {
	for _, name := range at.Folders {
		if name != "annotations" && name != "labels" {
			continue
		}
		found := ""
		_ = fs.WalkDir(at, name, func(path string, e fs.DirEntry, err error) error {
			switch {
			case err != nil || found != "": // ignore what cannot be listed
				return fs.SkipAll
			case name == "annotations" && strings.HasPrefix(e.Name(), "instances_"):
				found = "COCO"
			case name == "labels" && filepath.Ext(path) == ".txt":
				found = "YOLO"
			}
			return nil
		})
		if found != "" {
			return found
		}
	}
	return ""
}

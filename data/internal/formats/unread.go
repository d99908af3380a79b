package formats

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/system/platform"
)

// unread describes a form of data sets that Convoy does not read: a pattern for
// the files' names, and the command that converts them. FILE stands for the
// file's path, quoted for a shell.
type unread struct {
	name   string
	files  *regexp.Regexp // matches names in lower case
	remedy string
}

// python returns a remedy with a Python command and the packages that it needs.
// If program starts with FILE, it finds the file's path in sys.argv.
func python(packages, program string) string {
	program, takesFile := strings.CutPrefix(program, "FILE; ")
	command := "python3 -c \"" + program + "\""
	if takesFile {
		command += " FILE"
	}
	return "convert it with `pip install " + packages + "` and `" + command + "`, which writes what can be read here"
}

// More specific names come first.
var unreadSets = []unread{
	{"an archive", regexp.MustCompile(`\.(tar|tar\.\w+|tgz|tbz2?|txz)$`), "unpack it with `tar -xf FILE` and name the folder that comes out"},
	{"an archive", regexp.MustCompile(`\.zip$`), "unpack it with `python3 -m zipfile -e FILE unpacked` or a double click, and name the folder that comes out"},
	{"an archive", regexp.MustCompile(`\.(rar|7z)$`), "unpack it with `7z x FILE` and name the folder that comes out"},
	{"an incomplete download", regexp.MustCompile(`\.(part|partial|crdownload|download)$`), "let the browser finish it, or download it again"},
	{
		"SVHN in MATLAB's format", regexp.MustCompile(`^(train|test|extra)_32x32\.mat$`),
		python("numpy scipy", "import numpy as n, scipy.io as s; a, b = s.loadmat('train_32x32.mat'), s.loadmat('test_32x32.mat'); n.savez('svhn.npz', x_train=a['X'].transpose(3, 0, 1, 2), y_train=a['y'] % 10, x_test=b['X'].transpose(3, 0, 1, 2), y_test=b['y'] % 10)"),
	},
	{
		"a MATLAB file", regexp.MustCompile(`\.mat$`),
		python("numpy scipy", "FILE; import sys, numpy as n, scipy.io as s; n.savez('set.npz', **{k: v for k, v in s.loadmat(sys.argv[1]).items() if k[0] != '_'})"),
	},
	{
		"a Parquet file, as Hugging Face has them", regexp.MustCompile(`\.parquet$`),
		python("pandas pyarrow", "import glob, os, pandas as p; s = '-.'; [(os.makedirs(d, exist_ok=True), open(f'{d}/{f}-{i}.png', 'wb').write(x['bytes'])) for f in glob.glob('*.parquet') for t in [p.read_parquet(f)] for i, (x, c) in enumerate(zip(t.iloc[:, 0], t.iloc[:, 1])) for d in [f'set/{f[:5].strip(s)}/{c}']]"),
	},
	{
		"TensorFlow's TFRecord", regexp.MustCompile(`\.tfrecords?(-\d+-of-\d+)?$`),
		python("tfrecord", "FILE; import os, sys; from tfrecord.reader import tfrecord_loader as r; [(os.makedirs(d, exist_ok=True), open(f'{d}/{i}.png', 'wb').write(x['image'])) for i, x in enumerate(r(sys.argv[1], None)) for d in ['set/%d' % x['label'][0]]]"),
	},
	{
		"HDF5", regexp.MustCompile(`\.(h5|hdf5)$`),
		python("numpy h5py", "FILE; import sys, h5py, numpy as n; f = h5py.File(sys.argv[1]); n.savez('set.npz', **{k: f[k][()] for k in f})"),
	},
	{
		"an LMDB database", regexp.MustCompile(`^data\.mdb$`),
		python("lmdb", "import lmdb, os; os.mkdir('pictures'); [open(f'pictures/{i}.jpg', 'wb').write(v) for i, (k, v) in enumerate(lmdb.open('.', readonly=True, lock=False).begin().cursor())]") + " once each class has a folder",
	},
	{
		"STL-10's binary version", regexp.MustCompile(`^(train|test|unlabeled)_[xy]\.bin$`),
		python("numpy", "import numpy as n; f = lambda s: n.fromfile(s, 'u1'); x = lambda s: f(s).reshape(-1, 3, 96, 96).transpose(0, 1, 3, 2); n.savez('stl10.npz', x_train=x('train_X.bin'), y_train=f('train_y.bin') - 1, x_test=x('test_X.bin'), y_test=f('test_y.bin') - 1)"),
	},
	{
		"a PyTorch file", regexp.MustCompile(`\.(pt|pth)$`),
		python("numpy torch", "FILE; import sys, numpy as n, torch; x, y = torch.load(sys.argv[1])[:2]; n.savez('set.npz', x_train=x, y_train=y)"),
	},
	{"a pickle, which may run programs when it is read", regexp.MustCompile(`\.(pkl|pickle)$`), "save its arrays as x_train, y_train, x_test and y_test with numpy.savez"},
}

// notRead returns an error for the first file at a place that belongs to one of
// the unreadSets, with the remedy, or nil.
func notRead(at place) error {
	files := at.files
	if at.named == "" {
		files = withIncomplete(at)
	}
	for _, u := range unreadSets {
		for _, name := range files {
			if u.files.MatchString(strings.ToLower(name)) {
				return fmt.Errorf("%s is %s: %s", at.join(name), u.name, strings.ReplaceAll(u.remedy, "FILE", platform.Quote(at.join(name))))
			}
		}
	}
	return nil
}

// withIncomplete returns the files at a place including incomplete downloads, which
// place leaves out.
func withIncomplete(at place) []string {
	entries, err := at.ReadDir(".")
	if err != nil {
		return at.files
	}
	files := slices.Clone(at.files)
	for _, e := range entries {
		if leftover(e.Name(), e.IsDir()) && !strings.HasPrefix(e.Name(), ".") {
			files = append(files, e.Name())
		}
	}
	return files
}

// boxes returns COCO or YOLO if a folder has such labels for object detection
// next to its images, else "". These labels say where objects are, not what a
// image shows.
func boxes(at place) string {
	for _, name := range at.folders {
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

package rules

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/tree"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
)

// emptyTree makes empty files, and a folder for each path that ends with a slash.
func emptyTree(t testing.TB, paths string) (dir string) {
	t.Helper()
	testenv.SkipIfNamesMerge(t, strings.Fields(paths))
	dir = t.TempDir()
	for _, path := range strings.Fields(paths) {
		path = filepath.Join(dir, strings.ReplaceAll(path, "%20", " ")) + strings.Repeat("/", strings.Count(path[len(path)-1:], "/"))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(path, "/") {
			continue
		}
		if err := os.WriteFile(path, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func layoutOf(t *testing.T, paths string, o dataset.Options) (*listing, error) {
	root := tree.Location{Tree: &tree.Tree{}, Path: emptyTree(t, paths)}
	top, _, err := tree.ListFolder(t.Context(), root, func(int) {})
	if err != nil {
		t.Fatal(err)
	}
	l, err := findLayout(root, top, o)
	return l.listing, err
}

// TestLayouts reads folders as people download and unpack them. The answer has the
// classes, the number of training images, and the folder and number of test images.
func TestLayouts(t *testing.T) {
	for name, c := range map[string]struct {
		files string
		o     dataset.Options
		want  string
		notes []string // parts of the notes, in their order
	}{
		"one level":            {files: "cat/1.jpg cat/2.jpg dog/1.jpg", want: "[cat dog] 3"},
		"train alone":          {files: "train/cat/1.jpg train/dog/1.jpg", want: "[cat dog] 2"},
		"val":                  {files: "train/cat/1.jpg train/dog/1.jpg val/cat/1.jpg val/dog/1.jpg", want: "[cat dog] 2 val 2"},
		"capitals":             {files: "TRAIN/cat/1.jpg TRAIN/dog/1.jpg TEST/cat/1.jpg TEST/dog/1.jpg", want: "[cat dog] 2 TEST 2"},
		"spaces":               {files: "Training%20Set/cat/1.jpg Training%20Set/dog/1.jpg Test%20Set/cat/1.jpg Test%20Set/dog/1.jpg", want: "[cat dog] 2 Test Set 2"},
		"Intel scenes":         {files: "seg_train/seg_train/sea/1.jpg seg_train/seg_train/forest/1.jpg seg_test/seg_test/sea/1.jpg seg_test/seg_test/forest/1.jpg seg_pred/seg_pred/1.jpg", want: "[forest sea] 2 seg_test 2", notes: []string{"seg_pred is not used"}},
		"cats and dogs":        {files: "cats_and_dogs_filtered/vectorize.py cats_and_dogs_filtered/train/cats/cat.0.jpg cats_and_dogs_filtered/train/dogs/dog.0.jpg cats_and_dogs_filtered/validation/cats/cat.1.jpg cats_and_dogs_filtered/validation/dogs/dog.1.jpg", want: "[cats dogs] 2 cats_and_dogs_filtered/validation 2"},
		"training_set":         {files: "training_set/training_set/cats/1.jpg training_set/training_set/cats/_DS_Store training_set/training_set/dogs/1.jpg test_set/test_set/cats/1.jpg test_set/test_set/dogs/1.jpg", want: "[cats dogs] 2 test_set 2"},
		"chest x-rays":         {files: "chest_xray/__MACOSX/._x chest_xray/chest_xray/train/A/9.jpg chest_xray/chest_xray/train/B/9.jpg chest_xray/train/A/1.jpg chest_xray/train/B/1.jpg chest_xray/val/A/1.jpg chest_xray/val/B/1.jpg chest_xray/test/A/1.jpg chest_xray/test/A/2.jpg chest_xray/test/B/1.jpg", want: "[A B] 2 chest_xray/val 2 chest_xray/test 3", notes: []string{"chest_xray/chest_xray is not used"}},
		"val refused":          {files: "train/A/1.jpg train/B/1.jpg val/A/1.jpg val/B/1.jpg test/A/1.jpg test/B/1.jpg", o: dataset.Options{NoVal: true}, want: "[A B] 2 test 2", notes: []string{"val is not used: the job has no validation split"}},
		"val before dev":       {files: "train/A/1.jpg train/B/1.jpg Dev/A/1.jpg Dev/B/1.jpg val/A/1.jpg test/A/1.jpg test/B/1.jpg", o: dataset.Options{TestSplit: dataset.Test}, want: "[A B] 2 val 1 test 2", notes: []string{"val has no images of B", "Dev is not used"}},
		"val of other classes": {files: "train/A/1.jpg train/B/1.jpg val/A/1.jpg val/C/1.jpg test/A/1.jpg test/B/1.jpg", want: "[A B] 2 test 2", notes: []string{"val is not used: the classes"}},
		"val chosen":           {files: "train/A/1.jpg train/B/1.jpg val/A/1.jpg val/B/1.jpg test/A/1.jpg test/B/1.jpg test/B/2.jpg", o: dataset.Options{TestSplit: dataset.Val}, want: "[A B] 2 val 2", notes: []string{"test is not used, since val holds"}},
		"dev chosen by name":   {files: "train/A/1.jpg train/B/1.jpg Dev/A/1.jpg Dev/B/1.jpg val/A/1.jpg val/B/1.jpg test/A/1.jpg test/B/1.jpg", o: dataset.Options{TestSplit: "dev"}, want: "[A B] 2 Dev 2", notes: []string{"test is not", "val is not"}},
		"traffic signs":        {files: "GTSRB/Final_Training/Images/00000/1.ppm GTSRB/Final_Training/Images/00000/GT-00000.csv GTSRB/Final_Training/Images/00001/1.ppm GTSRB/Final_Test/Images/1.ppm GTSRB/Final_Test/Images/GT.csv", want: "[00000 00001] 2", notes: []string{"GTSRB/Final_Test is not used: its images are not in folders", "left out 1 file that is not an image, such as GTSRB/Final_Training/Images/00000/GT-00000.csv"}},
		"Kaggle's signs":       {files: "Train.csv Meta/0.png Train/0/1.png Train/1/1.png Test/1.png Test/2.png", want: "[0 1] 2", notes: []string{"Meta is not used", "Test is not used"}},
		"flowers":              {files: "flower_photos/LICENSE.txt flower_photos/daisy/1.jpg flower_photos/roses/1.jpg", want: "[daisy roses] 2"},
		"flowers twice":        {files: "flowers/daisy/1.jpg flowers/rose/1.jpg flowers/flowers/daisy/1.jpg flowers/flowers/rose/1.jpg", want: "[daisy rose] 2"},
		"Food-101":             {files: "food-101/images/apple_pie/1.jpg food-101/images/waffles/1.jpg food-101/meta/train.txt", want: "[apple_pie waffles] 2", notes: []string{"food-101/meta is not used: it holds no images"}},
		"Caltech-101":          {files: "caltech/101_ObjectCategories/BACKGROUND_Google/1.jpg caltech/101_ObjectCategories/ant/1.jpg caltech/Annotations/ant/1.mat", want: "[BACKGROUND_Google ant] 2", notes: []string{"caltech/Annotations is not used"}},
		"EuroSAT":              {files: "EuroSAT/2750/Forest/1.jpg EuroSAT/2750/River/1.jpg", want: "[Forest River] 2"},
		"rock paper":           {files: "rps/rock/1.png rps/paper/1.png rps-test-set/rock/1.png rps-test-set/paper/1.png rps-validation/1.png", want: "[paper rock] 2 rps-test-set 2", notes: []string{"rps-validation is not used"}},
		"Imagenette":           {files: "imagenette2-160/noisy_imagenette.csv imagenette2-160/train/n01440764/1.JPEG imagenette2-160/train/n02102040/1.JPEG imagenette2-160/val/n01440764/2.JPEG imagenette2-160/val/n02102040/2.JPEG", want: "[n01440764 n02102040] 2 imagenette2-160/val 2"},
		"Tiny ImageNet":        {files: "tiny/train/n1/images/1.JPEG tiny/train/n1/n1_boxes.txt tiny/train/n2/images/1.JPEG tiny/val/images/1.JPEG tiny/val/val_annotations.txt tiny/test/images/1.JPEG", want: "[n1 n2] 2", notes: []string{"tiny/test is not used: its images", "tiny/val is not used: its images", "left out 1 file"}},
		"Covid radiographs":    {files: "COVID/images/1.png COVID/masks/1.png Normal/images/1.png Normal/masks/1.png", want: "[COVID Normal] 2", notes: []string{"folders called masks are not used"}},
		"deeper":               {files: "cat/a/b/1.png cat/c/2.png dog/3.png bird/4.png", want: "[bird cat dog] 4", notes: []string{"the images of cat are in several folders"}},
		"class called test":    {files: "test/1.png control/1.png", want: "[control test] 2"},
		"class called train":   {files: "train/1.png bus/1.png val/1.png", want: "[bus train val] 3"},
		"face masks":           {files: "mask/1.png no_mask/1.png", want: "[mask no_mask] 2"},
		"empty class":          {files: "cat/1.png dog/1.png New%20folder/", want: "[cat dog] 2", notes: []string{"New folder is not used: it holds no images"}},
		"test lacks a class":   {files: "train/a/1.png train/b/1.png test/a/1.png", want: "[a b] 2 test 1", notes: []string{"test has no images of b"}},
		"letter case":          {files: "train/Cat/1.png train/Dog/1.png test/cat/1.png test/dog/1.png", want: "[Cat Dog] 2 test 2", notes: []string{"read cat as Cat"}},
		"images beside":        {files: "cat/1.png dog/1.png preview.png", want: "[cat dog] 2", notes: []string{"1 image beside the folders of classes is not used, such as preview.png"}},
		"composed":             {files: "train/Vo\u0308gel/1.png train/Katzen/1.png test/V\u00f6gel/1.png test/Katzen/1.png", want: "[Katzen V\u00f6gel] 2 test 2"},
		"composed twice":       {files: "Vo\u0308gel/1.png V\u00f6gel/2.png Katzen/1.png", want: "[Katzen V\u00f6gel] 3", notes: []string{"are called V\u00f6gel"}},
		"nested on purpose":    {files: "cat/left/1.png cat/right/1.png dog/left/1.png dog/right/1.png", o: dataset.Options{Nested: true}, want: "[cat dog] 4"},
		"left behind": {
			files: "RECYCLER/S-1/1.png @__thumb/1.jpg CVS/1.png OneDriveTemp/1.png $RECYCLE.BIN/S-1/1.png System%20Volume%20Information/1.png @eaDir/1.png/SYNO_THUMB.jpg .Trash-1000/files/1.png lost+found/ cat/@eaDir/1.jpg/SYNO.jpg cat/1.jpg cat/Thumbs.db cat/desktop.ini cat/ehthumbs.db cat/.DS_Store cat/._1.jpg cat/1.jpg~ cat/2.jpg.crdownload cat/.ipynb_checkpoints/1-checkpoint.jpg dog/1.jpg dog/.directory dog/.nfs0001 dog/3.jpg.part dog/.~lock.a.ods# __pycache__/a.png",
			want:  "[cat dog] 2",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := layoutOf(t, c.files, c.o)
			if err != nil {
				t.Fatal(err)
			}
			count := func(split string) int {
				n, _ := s.Count(func(f *decode.File) bool { return f.Split == split })
				return n
			}
			got := fmt.Sprint(s.Classes, " ", count(dataset.Train))
			if s.ValFolder != "" {
				got += fmt.Sprint(" ", s.ValFolder, " ", count(dataset.Val))
			}
			if s.TestFolder != "" {
				got += fmt.Sprint(" ", s.TestFolder, " ", count(dataset.Test))
			}
			if got != c.want {
				t.Errorf("read as %s, want %s; %q", got, c.want, s.Notes)
			}
			if len(s.Notes) != len(c.notes) {
				t.Fatalf("notes %q, want %q", s.Notes, c.notes)
			}
			for i, want := range c.notes {
				if !strings.Contains(s.Notes[i].String(), want) {
					t.Errorf("note %q, want %q", s.Notes[i], want)
				}
			}
		})
	}
}

// TestLayoutErrors refuses what could be read in two ways, or has no classes.
func TestLayoutErrors(t *testing.T) {
	for name, c := range map[string]struct {
		files string
		o     dataset.Options
		want  []string
	}{
		"images and masks":    {files: "images/1.png masks/1.png", want: []string{"images in images, which is not the name of a class", "a folder of its own"}},
		"images and a table":  {files: "images/1.png images/answers.txt", want: []string{"images in images, which is not the name", "answers.txt has the labels, name it with --labels"}},
		"flat splits":         {files: "Train/1.png Test/1.png", want: []string{"images in Test, Train, which is not the name", "a folder of its own"}},
		"one class":           {files: "train/cat/1.png test/cat/1.png", want: []string{"only one class, cat"}},
		"one with images":     {files: "cat/1.png dog/notes.txt", want: []string{"only one class, cat, and no images in dog"}},
		"one folder":          {files: "cat/1.png", want: []string{"only one class, cat"}},
		"two tests":           {files: "train/a/1.png train/b/1.png Test/a/1.png Test/b/1.png testing/a/1.png testing/b/1.png", want: []string{"several folders of test examples, Test, testing", "--test-from Test"}},
		"two trains":          {files: "train_1/a/1.png train_1/b/1.png train_2/a/1.png train_2/b/1.png", want: []string{"train_1, train_2", "--train-from train_1"}},
		"no train":            {files: "Val/a/1.png Val/b/1.png test/a/1.png test/b/1.png", want: []string{"holds Val, test and no folder that is called train", "--train-from Val"}},
		"no such split":       {files: "train/a/1.png train/b/1.png test/a/1.png test/b/1.png", o: dataset.Options{TestSplit: dataset.Val}, want: []string{"no folder of classes that is called val"}},
		"a split without any": {files: "a/1.png b/1.png", o: dataset.Options{TestSplit: dataset.Val}, want: []string{"leave out the test split"}},
		"no images":           {files: "docs/a.txt", want: []string{"holds no images"}},
		"classes differ":      {files: "train/a/1.png train/b/1.png test/a/1.png test/c/1.png", want: []string{"only the training examples have b; only test has c"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := layoutOf(t, c.files, c.o)
			datafiles.CheckError(t, err, c.want)
		})
	}
}

func TestFoldersOfAllImages(t *testing.T) {
	for name, want := range map[string]bool{"Images": true, "picture": true, "Raw_Pictures": true, "photos": true, "cat": false} {
		if got := imageWords.spell(name); got != want {
			t.Errorf("%s holds the images of all classes: %v, want %v", name, got, want)
		}
	}
}

package job

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"convoy/internal/lists"
	"convoy/internal/target"
)

// shared has the fields that File and Recipe both get from one declaration. A new key of the
// recipe puts its field here, with omitzero in its JSON tag, unless its group has a struct such as
// Augment. The released fields stay in File and Recipe, because programs name them in literals.
type shared struct {
	Teacher Teacher `json:"teacher,omitzero"` // default: none
	// ClassShares says how often SamplingWeighted draws each class. Classes after its end have the share 1.
	ClassShares []float32 `json:"class_shares,omitempty"`
	// EpochExamples is the number of examples that an epoch draws. Default: 0, as many as there are.
	EpochExamples int `json:"epoch_examples,omitempty"`
	// Positive names the class that a model of two classes should find. Default: none.
	Positive string `json:"positive,omitempty"`
	// Decision says how the trained model gets the threshold of its Positive class. Default: it gets none.
	Decision Decision `json:"decision,omitzero"`
	// Thresholds is ThresholdsSignificant or ThresholdsBest, for which a recipe has "".
	Thresholds string    `json:"thresholds,omitempty"`
	Criterion  Criterion `json:"criterion,omitzero"` // default: none
	// UpdateStatistics names layers whose batch normalisations measure their batches despite Weights.Freeze.
	UpdateStatistics []string `json:"update_statistics,omitempty"`
	// LowRank is the rank of the sketches that replace the gradients of wide layers. Default: 0, full gradients.
	LowRank int `json:"low_rank,omitempty"`
	// FocalGamma is the exponent of the focal loss. Default: 0, the plain cross-entropy.
	FocalGamma float32 `json:"focal_gamma,omitzero"`
	// StopAfter ends the job with this epoch, although its schedule is planned for Epochs. Default: 0, no such end.
	StopAfter int `json:"stop_after,omitempty"`
	// ScriptTransform describes code of a training script that has changed each image, and that Convoy cannot repeat.
	ScriptTransform string `json:"script_transform,omitempty"`
}

// keys declares all keys of a job file. A new key needs a field and a row, and TestEveryField says
// which is missing. Run `make reference` after a change.
//
// A row begins with the path, the field, the valid values and the meaning. Its methods add the rest:
//
//	since, adds                 the log version that knows a new key, or a new value  log_version.go
//	as, omits, completedBy      how it enters the recipe, if it is not simply copied  refile.go
//	when, withGroup, after      when and where job.yaml has it, if not simply if set  write.go
//	flag                        its flag in the commands that take a job              flags.go
//	example, given              a value for the tests, if they cannot derive one      key.go
//
// The order of the rows is that of the reference, of Settings and of job.yaml.
var keys = []key{
	textKey("name", func(f *File) *string { return &f.Name }, checkName, "Name of the job, made of lower-case letters, digits, dots, dashes and underscores.").or("the model's name").
		when(always),
	textKey("model.name", func(f *File) *string { return &f.Model }, checkModel, "Built-in architecture, such as resnet18, or vgg11/4 for a quarter of the width. auto compares a few networks on the training images, and the resolved job has the winner in its place.").or("auto on your own images; a teaching set requires it, unless model.layers, effort or pretrained weights define the network").
		when(func(f *File) bool { return len(f.Layers) == 0 }).groupFlag("name", "network to train, or auto to choose one from the data (default auto; lenet-relu on a teaching set)"),
	boolKey("model.auxiliary", func(f *File) *bool { return &f.Auxiliary }, "Also trains the model's auxiliary classifiers.").
		when(hasModelSettings).flag("auxiliary", "bool", "train the model's auxiliary classifiers too"),
	choiceKey("model.init", func(f *File) *string { return &f.Init }, inits, ownOr(inits), "Weight initialisation. auto uses the model's own method if it has one, otherwise Xavier.").or(byModel(InitAuto)).
		omits(InitAuto),
	listKey("model.layers", "list of layers", func(f *File) *[]Layer { return &f.Layers }, itemLines, setLayers, checkLayers, "Custom architecture, layer by layer. The last layer must have one output per class. Any layer may have a `name`, which replaces its number.").
		after("model.loaded.digest").example("[{type: flatten}, {type: linear, out: 10}]"),
	textKey("data.name", func(f *File) *string { return &f.Data.Name }, checkDataName, "Name of the data set, such as digits.").or("required, unless data.dir is set").
		when(func(f *File) bool { return f.Data.Name != "" || f.Data == Source{} }).groupFlag("name", "folder, name or s3://bucket/prefix of the data set (default digits, which is built in)"),
	pathKey("data.dir", func(f *File) *string { return &f.Data.Dir }, noCheck, "Folder of the data set, or s3://bucket/prefix. A relative path is looked up in the current folder, then beside the job file.").
		flag("data-dir", "folder", "folder of the data set's files; the set is named after it unless you give --data"),
	pathKey("data.unlabelled_dir", func(f *File) *string { return &f.Data.UnlabelledDir }, noCheck, "Folder, archive or s3://bucket/prefix with unlabelled images, which the teacher labels. Test and validation images and their copies are kept out.").or("none").
		given(someTeacher).flag("unlabelled-data", "folder", "folder, archive or s3://bucket/prefix with more images for the teacher to label"),
	wholeKey("data.side", func(f *File) *int { return &f.Data.Side }, 0, maxReducedSide, "Stores photos with a shorter side of up to this many pixels, even if the input needs fewer. A job with a teacher sets it.").or("0, or what the teacher's input needs"),
	wholeKey("data.outputs", func(f *File) *int { return &f.Data.Outputs }, 0, maxOutputs, "Reads the labels for a network with this many outputs. A table's label k is output k, and unused outputs become classes without examples.").or("0, or a PyTorch module's outputs"),
	wholeKey("data.window", func(f *File) *int { return &f.Data.Window }, 0, maxDataWindow, "Shuffles examples within a window of this many shards. 0 shuffles the whole data set.").
		as(func(r *Recipe) any { return &r.Window }).when(func(f *File) bool { return f.Data != Source{Name: f.Data.Name} }),
	textKey("data.test_split", func(f *File) *string { return &f.Data.TestSplit }, checkTestSplit, "Split to test on: test, val or a subfolder's name.").or("test").
		escaped(maxItems/8).flag("test-split", "name", "split to test on if there are several candidates: test, val or a folder's name (default test)"),
	customKey("data.validation", "a fraction, auto or none", func(f *File) *Validation { return &f.Data.Validation }, func(f *File) any { return f.Data.Validation.String() }, setValidation, checkValidation, "Fraction of each class to hold out for validation. auto uses the data set's own validation split. Without one, it holds out 0.1 for early stopping, a plateau schedule, a sweep or checkpoint.best.").
		as(func(r *Recipe) any { return &r.Data.ValShare }).when(func(f *File) bool { return f.Data.Validation != 0 }).example("0.1").flag("validation", "share", "fraction of the training examples to hold out for validation, or none (default: the set's own, if any)"),
	wholeKey("data.folds", func(f *File) *int { return &f.Data.Folds }, 0, MaxFolds, "Cross-validates with this many folds, and then trains the model on all their examples. No test split is set aside.").or("0, no cross-validation").
		as(func(r *Recipe) any { return &r.Data.Folds }).example("5").flag("folds", "number", "cross-validate with this many folds, such as 5, and then train on all their images"),
	wordKey("data.background", func(f *File) *string { return &f.Data.Background }, backgrounds[1:], "Colour that fills the transparent pixels of a folder's images.").or("white").
		as(func(r *Recipe) any { return &r.Data.Photos.Background }).flag("background", "colour", "colour behind transparent pixels: white or black (default white)"),
	boolKey("data.skip_broken", func(f *File) *bool { return &f.Data.SkipBroken }, "Leaves out image files that cannot be decoded, and rows whose image is missing. The result counts them.").
		flag("skip-broken", "bool", "leave out images that cannot be read or are missing; the result counts them"),
	lineKey("data.skipped", func(f *File) *string { return &f.Data.Skipped }, "Identifies the images that a run has left out and kept, so that its job file cannot train on others unnoticed. Do not edit it.").or("set by the run").
		example("0123456789abcdef-0123456789abcdef"),
	pathKey("data.labels", func(f *File) *string { return &f.Data.Table.Path }, noCheck, "Label table such as a CSV file or a workbook, a pattern of several, or the ending of per-image label files. none uses folder names as labels.").or("found beside the images").
		readingFlag("file", "label table such as a CSV or .xlsx file, a pattern of several, the ending of per-image label files such as .cls, or none to use folder names (default: the table that is found)"),
	sheetKey("data.sheet", func(f *File) *string { return &f.Data.Table.Sheet }, "Sheet of the workbook that has the labels.").or("the only one that names the images").
		readingFlag("name", "name or number of the workbook's sheet that has the labels"),
	columnKey("data.file_column", func(f *File) *string { return &f.Data.Table.FileColumn }, "Column of the label table that names each image, its folder or a part of its name; or several such columns, with commas between them.").or("detected").
		readingFlag("column", "the label table's column that names each image, its folder or a part of its name; or a comma-separated list of such columns"),
	columnsKey("data.label_column", func(f *File) *string { return &f.Data.Table.LabelColumn }, "Label column of the table, or a list with one column per class.").or("detected").
		readingFlag("column", "label column of the table, or a comma-separated list with one column per class"),
	columnsKey("data.target_column", func(f *File) *string { return &f.Data.Table.TargetColumn }, "For regression: the column of the table with the number to predict, or a list of such columns. Without a table, the name of the number in the folder names, or in the part of the paths that data.label_pattern finds.").or("none").
		readingFlag("column", "for regression: the table's column with the number to predict, or a comma-separated list of columns; without a table, a name for the number in the folder names, or in the file names with --label-pattern"),
	columnKey("data.split_column", func(f *File) *string { return &f.Data.Table.SplitColumn }, "Column of the label table that gives the splits.").or("detected").
		readingFlag("column", "column of the label table that gives the splits; none ignores it"),
	textKey("data.label_separator", func(f *File) *string { return &f.Data.Table.Separator }, checkSeparator, "Separator between the labels in a multi-label cell: a character, space or none.").or("detected").
		readingFlag("text", "separator between the labels in a multi-label cell: a character, space or none"),
	columnKey("data.presence_column", func(f *File) *string { return &f.Data.Table.PresenceColumn }, "Column in which 0 says that the row's label is absent, such as Confidence. none ignores it.").or("detected").
		readingFlag("column", "column in which 0 says that the row's label is absent, such as Confidence; none ignores it"),
	wordKey("data.blank", func(f *File) *string { return &f.Data.Table.Blank }, marks, "Meaning of an empty mark in the label table. skip leaves the image out.").or("detected where it is evident").
		readingFlag("meaning", "meaning of an empty mark in the label table: absent, present, or skip to leave the image out"),
	wordKey("data.uncertain", func(f *File) *string { return &f.Data.Table.Uncertain }, marks, "Meaning of an uncertain mark, such as -1. skip leaves the image out, as it does if the image's rows disagree.").or("required if there are any").
		readingFlag("meaning", "meaning of an uncertain mark, such as -1: absent, present, or skip to leave the image out"),
	lineKey("data.unlabelled", func(f *File) *string { return &f.Data.Table.Unlabelled }, "Cells of the label table that stand for a missing label, with commas between them. For regression, codes such as -999. none makes NA or -1 a class.").or("detected").
		readingFlag("cells", "comma-separated cells that stand for a missing label, such as unknown, or -999 in a target; none makes NA or -1 a class"),
	wordKey("data.label_spelling", func(f *File) *string { return &f.Data.Table.Spelling }, []string{SpellingExact, SpellingLoose}, "exact keeps labels such as Cat and cat, or 1 and 01, apart. loose merges them.").or("detected where it is evident").
		readingFlag("rule", "exact keeps a table's labels such as Cat and cat, or 1 and 01, apart; loose merges them"),
	pathKey("data.corrections", func(f *File) *string { return &f.Data.Layout.Corrections }, noCheck, "Table that relabels or excludes single images. none applies no corrections.").or("convoy-corrections.csv in the data set's folder").
		readingFlag("path", "table that relabels or excludes single images, or none (default: convoy-corrections.csv in the data set's folder)"),
	textKey("data.corrected", func(f *File) *string { return &f.Data.Corrected }, noCheck, "The corrections that a run has applied, so that its job file does not depend on the table. Do not edit it.").or("set by the run").
		example("cat=AAAAAAAAAAAA"),
	patternKey("data.label_pattern", func(f *File) *string { return &f.Data.Layout.LabelPattern }, "Takes labels from file names: the part of each path that the parentheses match.").or("none").
		example("([a-z]+)_").readingFlag("regexp", "take labels from file names: the part of each path that the parentheses match, as in '([a-z]+)_[0-9]+'"),
	lineKey("data.exclude", func(f *File) *string { return &f.Data.Layout.Exclude }, "Files and folders to leave out, as patterns with commas between them. none says that all other images are examples.").or("no files").
		readingFlag("patterns", "leave out files and folders that match these comma-separated patterns, such as '*_mask.png'; may be repeated; none says that all other images are examples"),
	pathKey("data.train_from", func(f *File) *string { return &f.Data.Layout.TrainFrom }, noCheck, "Folder, archive, table, list or value of the split column that has the training examples.").or("detected").
		readingFlag("path", "folder, archive, table, list or value of the split column that has the training examples"),
	pathKey("data.val_from", func(f *File) *string { return &f.Data.Layout.ValFrom }, noCheck, "Folder, archive, table, list or value of the split column that has the validation examples.").or("detected").
		readingFlag("path", "folder, archive, table, list or value of the split column that has the validation examples"),
	pathKey("data.test_from", func(f *File) *string { return &f.Data.Layout.TestFrom }, noCheck, "Folder, archive, table, list or value of the split column that has the test examples.").or("detected").
		readingFlag("path", "folder, archive, table, list or value of the split column that has the test examples"),
	lineKey("data.encoding", func(f *File) *string { return &f.Data.Layout.Encoding }, "Encoding of tables and file names that are not Unicode, such as gbk or shift_jis.").or("detected").
		readingFlag("name", "encoding of tables and file names that are not Unicode, such as gbk or shift_jis"),
	textKey("data.intensity", func(f *File) *string { return &f.Data.Layout.Intensity }, checkIntensity, "Values that become black and white in images with more than 8 bits a channel. Commas separate a window for each band. full takes the whole range of each file's depth. A last part inverted=N or inverted=no is for files that show high values as dark.").or("chosen from the training images").
		example("0:4095").readingFlag("window", "for images with more than 8 bits per channel: the values that map to black and to white, such as 0:4095, one such pair for each band, or full (default: from the training images)"),
	bandsKey("One to three bands of the images that become their channels, counted from 1.").or("grey or RGB").
		example("4,3,2").readingFlag("numbers", "for multispectral images: the one to three bands to use as channels, counted from 1, such as 4,3,2"),
	columnKey("data.group_column", func(f *File) *string { return &f.Data.Table.GroupColumn }, "Column that names groups, such as patients, whose images must stay in one split. none says that there are none.").or("detected groups").
		readingFlag("column", "column that names groups, such as patients, whose images must stay in one split; none says that there are none"),
	patternKey("data.group_pattern", func(f *File) *string { return &f.Data.Layout.GroupPattern }, "Takes groups from file names: the part of each path that the parentheses match.").or("detected groups").
		example("([a-z]+)_").readingFlag("regexp", "take groups from file names: the part of each path that the parentheses match, as in '(patient[0-9]+)'"),
	wordKey("data.copies", func(f *File) *string { return &f.Data.Copies }, []string{CopiesTogether, CopiesGroups, CopiesIgnore}, "How copies of an image are treated: exact, saved again, resized, mirrored or turned. together keeps them in one split, and leaves those of training images out of the figures of a data set's own splits. ignore treats them as independent images. A job changes it to groups if it also keeps out unlabelled images of held-out groups.").or(CopiesTogether),
	wordKey("data.held_out", func(f *File) *string { return &f.Data.HeldOut }, []string{HeldOutExtended, HeldOutFilled}, "How many new images an update holds out. With extended, a split takes its share of the new images. With filled, new images fill it to its share of the whole set.").or(HeldOutExtended + ", or " + HeldOutFilled + " in a record"),
	fieldKey("data.rules", "1 or 2", func(f *File) *DataRules { return &f.Data.Rules }, readDataRules, checkDataRules, "Version of the rules by which the files are read and the splits are drawn, so that a run's job file always gives the same examples.").or("set by the run; 1 in a record without it").
		example("2").since(11),
	customKey("input.resize", "a side, or HEIGHTxWIDTH", func(f *File) *int { return &f.Input.Height }, func(f *File) any { return f.Input.resize() }, setResize, checkResize, "Resizes images to this size in pixels. 0 keeps their size.").and(func(f *File) any { return &f.Input.Width }).
		withGroup().example("30x40").flag("resize", "size", "resize images to this side in pixels, or to HEIGHTxWIDTH (default: no change)"),
	wholeKey("input.pad", func(f *File) *int { return &f.Input.Pad }, 0, maxPad, "Pads each side of the resized image with this many black pixels.").
		withGroup(),
	choiceKey("input.normalize", func(f *File) *string { return &f.Input.Normalize }, normalizations, wantNormalize, "Input normalisation. auto is the model's own, and unit divides by 255. dataset, imagenet and custom standardise with the statistics of the training split, those of ImageNet, or input.mean and input.std. range scales from input.low to input.high.").or(byModel(NormalizeAuto)).
		withGroup().example(NormalizeUnit, NormalizeSet, NormalizeImageNet).flag("normalize", "name", "input normalisation: auto, unit, dataset or imagenet (default the model's own)"),
	floatKey("input.low", func(f *File) *float32 { return &f.Input.Low }, bounds{finite, "such as 0"}, "Value of a black pixel when input.normalize is range.").
		when(func(f *File) bool { return f.Input.Normalize == NormalizeRange }).given("input={normalize: range, low: -1, high: 1}"),
	floatKey("input.high", func(f *File) *float32 { return &f.Input.High }, bounds{finite, "such as 1"}, "Value of a white pixel when input.normalize is range.").
		when(func(f *File) bool { return f.Input.Normalize == NormalizeRange }).given("input={normalize: range, low: -1, high: 1}"),
	channelsKey("input.mean", func(f *File) *[3]float32 { return &f.Input.Mean }, channelMean, "Per-channel mean when input.normalize is custom, on a scale of 0 to 1 and in the order of input.order.").
		when(func(f *File) bool { return f.Input.Normalize == NormalizeCustom }).example("[0.1, 0.2, 0.3]").given("input={normalize: custom, std: 1}"),
	channelsKey("input.std", func(f *File) *[3]float32 { return &f.Input.Std }, channelDeviation, "Per-channel standard deviation when input.normalize is custom, on the same scale as input.mean.").
		when(func(f *File) bool { return f.Input.Normalize == NormalizeCustom }).example("[0.1, 0.2, 0.3]").given("input={normalize: custom, std: 1}"),
	wordKey("input.order", func(f *File) *string { return &f.Input.Order }, orders, "Channel order of the network's input.").or(OrderRGB).
		omits(OrderRGB),
	wordKey("input.fit", func(f *File) *string { return &f.Input.Fit }, fits, "Stores photos with their aspect ratio, and fits them to the input size by a centre crop, black bars (letterboxing) or stretching.").or("squashed at import").
		flag("fit", "name", "how to fit photos to the size of --resize: crop, pad or squash (default: squashed as they are read)"),
	wordKey("input.filter", func(f *File) *string { return &f.Input.Filter }, filters, "Interpolation that input.fit uses, as in Pillow.").or(FilterBilinear).
		omits(FilterBilinear).given("input.fit=crop"),
	floatKey("input.crop_pct", func(f *File) *float32 { return &f.Input.CropPct }, cropShare, "Centre crop fraction, as in timm: input.fit resizes to input.resize ÷ crop_pct before it crops.").or("1").
		omits("1").after("input.crop_rounding").given("input.fit=crop"),
	wordKey("input.crop_rounding", func(f *File) *string { return &f.Input.CropRounding }, roundings, "How the offset of the centre crop is rounded. even matches timm, and down matches Transformers.").or(RoundEven).
		omits(RoundEven).given("input.fit=crop"),
	wordKey("input.photos", func(f *File) *string { return &f.Input.Photos }, []string{PhotosOriginal, PhotosReduced}, "Pixels that evaluation and prediction start from. reduced first downscales and compresses a photo like a training example, which other programs cannot repeat.").or(PhotosOriginal + ", or " + PhotosReduced + " in a run's job.yaml").
		omits(PhotosReduced),
	customKey("augment.flip", "true, false or alternate", func(f *File) *bool { return &f.Augment.Flip }, func(f *File) any { return f.Augment.flip() }, setFlip, checkFlip, "Random horizontal flip of half of the examples. alternate flips each example in every second epoch.").and(func(f *File) any { return &f.Augment.Alternate }).
		withGroup(),
	wholeKey("augment.crop", func(f *File) *int { return &f.Augment.Crop }, 0, maxPad, "Random crop after padding each side with this many black pixels, like RandomCrop.").
		withGroup(),
	wholeKey("augment.shift", func(f *File) *int { return &f.Augment.Shift }, 0, maxPad, "Like augment.crop, but pads by repeating the edge pixels.").
		withGroup(),
	floatKey("augment.brightness", func(f *File) *float32 { return &f.Augment.Brightness }, jitter, "Colour jitter: a value b multiplies the brightness by a random factor from max(0, 1−b) to 1+b.").
		withGroup(),
	floatKey("augment.contrast", func(f *File) *float32 { return &f.Augment.Contrast }, jitter, "Like augment.brightness, for contrast.").
		withGroup(),
	floatKey("augment.saturation", func(f *File) *float32 { return &f.Augment.Saturation }, jitter, "Like augment.brightness, for saturation.").
		withGroup(),
	wholeKey("augment.cutout", func(f *File) *int { return &f.Augment.Cutout }, 0, maxInputSide, "Cutout: side in pixels of a random square that is filled with the mean colour."),
	floatKey("augment.resized_crop", func(f *File) *float32 { return &f.Augment.ResizedCrop }, areaShare, "RandomResizedCrop: minimum fraction of the image's area, such as 0.08. 0 disables it."),
	floatKey("augment.rotate", func(f *File) *float32 { return &f.Augment.Rotate }, degrees, "Random rotation by up to this many degrees either way. The corners are filled with black."),
	boolKey("augment.trivial", func(f *File) *bool { return &f.Augment.Trivial }, "TrivialAugment: applies one of 14 geometric or colour transforms with a random strength."),
	floatKey("augment.mixup", func(f *File) *float32 { return &f.Augment.Mixup }, alpha, "Mixup blends two examples and their labels. The value is α of the Beta distribution, such as 0.2."),
	floatKey("augment.cutmix", func(f *File) *float32 { return &f.Augment.Cutmix }, alpha, "CutMix pastes a box of one example into another. The value is α of the Beta distribution, such as 1."),
	transformsKey("Ordered steps that change the stored image, like Compose in torchvision. Their result is fitted only if it lacks the input's size. The other augment keys apply after them.").
		or("none").example("[{type: vertical_flip}]"),
	wholeKey("effort", func(f *File) *int { return &f.Effort }, 0, MaxEffort, "Chooses the optimizer, learning rates, epochs, augmentation and test-time views, and for a job from scratch without a model also the network and the input size. For the model auto it sets the budget, and is at least 1. Each level takes longer than the one before, often several times as long. Keys that you set keep their values. The resolved job has the chosen values in place of this key. 0 disables it.").
		when(never).flag("effort", "n", "choose a recipe, and without --model a network: 1 is quick, and 4 is the most accurate and the slowest"),
	wholeKey("epochs", func(f *File) *int { return &f.Epochs }, 1, maxCount, "Number of passes over the training split.").or("3; when fine-tuning 3 to 14, depending on the data set's size").
		when(always).flag("epochs", "n", "number of epochs (default 3, or 3 to 14 when fine-tuning)"),
	wholeKey("max_steps", func(f *File) *int { return &f.MaxSteps }, 0, maxCount, "Shortens the job to a trial of this many training steps and one evaluation. Its schedule and its stages shrink in proportion. The resolved job has epochs and epoch_examples in place of this key. 0 disables it.").
		when(never).since(11).flag("max-steps", "n", "try the job: shorten it to this many training steps and one evaluation"),
	wholeKey("batch", func(f *File) *int { return &f.Batch }, 1, maxCount, "Batch size, over all workers.").or("256; less for small data sets and when fine-tuning").
		when(always).flag("batch", "n", "batch size, over all workers (default 256, less for small data sets and when fine-tuning)"),
	fieldKey("micro_batches", fmt.Sprint("power of two from 1 to ", maxMicroBatches), func(f *File) *int { return &f.MicroBatches }, wholeNumber, func(f *File) error { return checkMicroBatches(f.MicroBatches) }, "Number of micro-batches into which a batch is split for the workers. Batch normalisation computes its statistics per micro-batch.").or("8; fewer for small batches with batch normalisation or when fine-tuning").
		when(always).flag("micro-batches", "n", "number of micro-batches into which a batch is split for the workers, a power of two; changes the model (default 8, fewer for some small batches)"),
	wholeKey("plan_for", func(f *File) *int { return &f.PlanFor }, 0, maxWorkers, "Chooses the batch size, micro-batches, learning rates, epochs and wire format for up to this many machines on links of 1 Gbit/s. Keys that you set stay. It changes the model, and the resolved job has the chosen values in its place. 0 disables it.").
		when(never).flag("plan-for", "n", "choose batch, micro-batches, learning rates, epochs and wire format for up to this many machines on links of 1 Gbit/s; changes the model"),
	boolKey("drop_last", func(f *File) *bool { return &f.LastBatch.Drop }, "Drops an epoch's last batch if it is incomplete."),
	boolKey("share_last", func(f *File) *bool { return &f.LastBatch.Share }, "Avoids a tiny last batch by spreading the examples of an epoch's last 8 steps evenly, in full micro-batches.").or("true if a small last batch would harm batch normalisation"),
	boolKey("pack_last", func(f *File) *bool { return &f.LastBatch.Pack }, "Puts an epoch's incomplete last batch into fewer micro-batches, so that batch normalisation measures enough examples."),
	fieldKey("seed", wholeKind(0, maxCount), func(f *File) *uint64 { return &f.Seed }, seedOf, noCheck, "Random seed of the job, including initialisation, shuffling, augmentation and dropout.").
		when(always).flag("seed", "n", "random seed (default 1)"),
	choiceKey("algorithm", func(f *File) *string { return &f.Algorithm }, []string{AlgorithmAuto, AlgorithmDirect}, "auto, the fastest for each convolution's shape, or direct", "Convolution algorithm. auto chooses by the layer's shape, for example Winograd. direct always uses direct convolution.").
		when(always).flag("algorithm", "name", "convolution algorithm: auto or direct (default auto)"),
	wordKey("precision", func(f *File) *string { return &f.Precision }, []string{PrecisionFloat32, PrecisionInt16, PrecisionMixed}, "Arithmetic of the products. mixed multiplies 16-bit integers in all passes, in the layers that gain from it. int16 does so only in 1×1 convolutions and a transformer's linear layers, while they are frozen and in evaluation and inference.").or("int16 for a pretrained DINOv2, else fp32").
		omits(PrecisionFloat32).after("loss").flag("precision", "name", "arithmetic: fp32, mixed for 16-bit integer products, or int16 for those only in frozen layers (default fp32; int16 for a pretrained DINOv2)"),
	choiceKey("loss", func(f *File) *string { return &f.Loss }, losses, ownOr(losses), "Loss function. auto is the model's own, binary cross-entropy for multi-label data, and huber for regression.").
		when(always).flag("loss", "name", "loss function (default auto, the model's own)"),
	floatKey("label_smoothing", func(f *File) *float32 { return &f.LabelSmoothing }, fraction, "Label smoothing: the fraction of the target that cross-entropy spreads over all classes."),
	floatKey("focal_gamma", func(f *File) *float32 { return &f.FocalGamma }, notNegative, "Focal loss: multiplies each term of the cross-entropy by (1 − p)^focal_gamma, where p is the probability of the right answer, so that easy examples count less. 2 is usual, and 0 disables it."),
	customKey("class_weights", "none, balanced, a mapping or a list", func(f *File) *ClassWeights { return &f.ClassWeights }, func(f *File) any { return f.ClassWeights.String() }, setClassWeights, checkClassWeights, "Weights of the classes in the training loss, for imbalanced data, such as {cat: 10}.").
		example("{cat: 10}").flag("class-weights", "weights", "loss weights for imbalanced classes: none, balanced, or a mapping such as {cat: 5, dog: 1} (default none)"),
	wordKey("criterion.reduction", func(f *File) *string { return &f.Criterion.Reduction }, []string{ReductionMean, ReductionWeighted, ReductionSum}, "Computes the loss as PyTorch does, without standardising numeric targets. weighted-mean divides by the weights of the batch's labels, as CrossEntropyLoss does.").or("none"),
	weightsKey("criterion.weight", func(f *File) *[]float32 { return &f.Criterion.Weight }, "The argument weight of PyTorch's losses.").or("no weights").
		example("[2]").given("criterion.reduction=mean"),
	weightsKey("criterion.pos_weight", func(f *File) *[]float32 { return &f.Criterion.PosWeight }, "The argument pos_weight of BCEWithLogitsLoss.").or("no weights").
		example("[2]").given("criterion.reduction=mean", "loss="+LossBinary),
	weightsKey("criterion.focal_alpha", func(f *File) *[]float32 { return &f.Criterion.FocalAlpha }, "Chooses the focal loss that many scripts have: focal_alpha · (1 − exp(−ℓ))^focal_gamma · ℓ, where the cross-entropy ℓ includes its weights and smoothing.").or("the focal loss of Lin et al.").
		example("[0.25]").given("criterion.reduction=mean", "focal_gamma=2"),
	floatKey("criterion.delta", func(f *File) *float32 { return &f.Criterion.Delta }, notNegative, "The argument delta of HuberLoss.").or("1, as in PyTorch").
		given("criterion.reduction=mean", "loss="+LossHuber),
	boolKey("criterion.softmax", func(f *File) *bool { return &f.Criterion.Softmax }, "Applies a softmax before that of cross-entropy, like a module that ends in one.").
		given("criterion.reduction=mean"),
	classKey("positive", func(f *File) *string { return &f.Positive }, "Positive class of two, such as the disease. The model records it, and sensitivity and thresholds refer to it.").or("none").
		example("cat").flag("positive", "class", "positive class of two, such as the disease; sensitivity and thresholds refer to it"),
	floatKey("decision.sensitivity", func(f *File) *float32 { return &f.Decision.Sensitivity }, fraction, "Calibrates the trained model, and chooses the threshold that finds this share of the positive images, as `model calibrate --sensitivity` does.").or("that of the model which the job updates").
		example("0.5").given("positive=cat").since(11),
	floatKey("decision.probability", func(f *File) *float32 { return &f.Decision.Threshold }, fraction, "Calibrates the trained model, which then answers the positive class above this probability. 0.5 means no threshold.").or("that of the model which the job updates").
		example("0.25").given("positive=cat").since(11),
	wordKey("thresholds", func(f *File) *string { return &f.Thresholds }, []string{ThresholdsSignificant, ThresholdsBest}, "How validation examples choose multi-label thresholds. best maximises the F1 of each class with at least 5 examples. significant keeps 0.5 unless that gain is significant.").or(ThresholdsSignificant + ", or " + ThresholdsBest + " in a run's job.yaml").
		omits(ThresholdsBest),
	wordKey("sampling", func(f *File) *string { return &f.Sampling }, samplings, "How training examples are sampled. uniform shuffles them, and sequential keeps their order. balanced draws all classes equally often, for imbalanced data. replacement and weighted draw with replacement, the latter by class_shares.").
		omits(SamplingUniform).flag("sampling", "name", "how to sample training examples, such as uniform, or balanced to draw each class equally often (default uniform)"),
	listKey("class_shares", "list of numbers above 0", func(f *File) *[]float32 { return &f.ClassShares }, weightList, setClassShares, checkClassShares, "How often weighted sampling draws each class relative to the others, in the order of the classes.").or("1 for each class").
		example("[1, 3]").given("sampling=weighted"),
	wholeKey("epoch_examples", func(f *File) *int { return &f.EpochExamples }, 0, maxCount, "Number of examples that an epoch draws, like num_samples of PyTorch's samplers. 0 is the size of the training split, which is also the limit with balanced or sequential sampling and with data.window."),
	boolKey("evaluation.flip", func(f *File) *bool { return &f.Evaluation.Flip }, "Test-time augmentation: averages the outputs for each view and its horizontal flip.").
		withGroup(),
	wholeKey("evaluation.shift", func(f *File) *int { return &f.Evaluation.Shift }, 0, maxPad, "Test-time augmentation: adds two views, shifted each way along the diagonal by this many pixels.").
		withGroup(),
	choiceKey("evaluation.views", func(f *File) *string { return &f.Evaluation.Views }, []string{"", ViewsAlways, ViewsLast}, "always, or last for only the last epoch", "Whether test-time augmentation applies after every epoch or only the last. last cannot be combined with early_stop.").
		omits(ViewsAlways).given("evaluation.flip=true"),
	wholeKey("stop_after", func(f *File) *int { return &f.StopAfter }, 0, maxCount, "Ends the job with this epoch, while its schedule stays planned for all epochs. Written when a script leaves its epoch loop early.").or("0, after all epochs").
		example("1"),
	textKey("script_transform", func(f *File) *string { return &f.ScriptTransform }, checkScriptTransform, "Describes a fixed transform of a PyTorch script that Convoy cannot repeat. The model then refuses image files that have not passed it. Written by the Python package.").
		example("invert").since(11),
	wholeKey("early_stop.patience", func(f *File) *int { return &f.EarlyStop.Patience }, 0, maxCount, "Stops training after this many consecutive epochs without improvement. 0 disables early stopping.").
		withGroup(),
	floatKey("early_stop.min_delta", func(f *File) *float32 { return &f.EarlyStop.MinDelta }, notNegative, "A change must exceed this to count as an improvement. For accuracy, 0.01 is one percentage point.").
		withGroup().given("early_stop.patience=2"),
	wordKey("early_stop.metric", func(f *File) *string { return &f.EarlyStop.Metric }, target.MetricNames(), "Metric to monitor on the validation split.").or(leading).
		completedBy(completeEarlyStop).given("early_stop.patience=2"),
	textKey("optimizer.type", func(f *File) *string { return &f.Optimizer.Type }, noCheck, "Optimizer. All but muon have the same update rule as in PyTorch. muon orthogonalises the updates of the hidden layers in blocks of optimizer.block_rows, and uses AdamW for the rest. The types after muon need optimizer.lr.").of(optimizerNames(optimizerTypes)...).or("sgd; adamw when fine-tuning; usually muon with effort"). // optim.Check knows the types
																																																					completedBy(completeOptimizer).after("optimizer.clip_norm").flag("optimizer", "name", "optimizer: sgd, adam, adamw, muon, or another optimizer.type (default sgd, or adamw when fine-tuning)"),
	floatKey("optimizer.lr", func(f *File) *float32 { return &f.Optimizer.LR }, positive, "Learning rate.").or("the model's; 0.001 for Adam and AdamW; depends on the data when fine-tuning").
		when(always).flag("lr", "x", "learning rate (default the model's own)"),
	floatKey("optimizer.momentum", func(f *File) *float32 { return &f.Optimizer.Momentum }, fraction, "Momentum of SGD, Muon and RMSprop.").or(byModel("0")).
		when(func(f *File) bool { return !f.Optimizer.kind().lacks("momentum") }).flag("momentum", "x", "momentum of SGD or Muon (default the model's own)"),
	boolKey("optimizer.nesterov", func(f *File) *bool { return &f.Optimizer.Nesterov }, "Uses Nesterov momentum in SGD and Muon. It needs a momentum above 0.").
		when(func(f *File) bool { return !f.Optimizer.kind().lacks("nesterov") }).given("optimizer.momentum=0.9").flag("nesterov", "bool", "use Nesterov momentum"),
	floatKey("optimizer.weight_decay", func(f *File) *float32 { return &f.Optimizer.WeightDecay }, notNegative, "Weight decay: decoupled for AdamW and Muon, and otherwise an L2 penalty.").or("0; 0.01 for AdamW; depends on the steps with Muon").
		when(always).flag("weight-decay", "x", "weight decay: an L2 penalty, or decoupled with adamw and muon (default 0, or 0.01 with adamw)"),
	boolKey("optimizer.decay_biases", func(f *File) *bool { return &f.Optimizer.DecayBiases }, "Applies weight decay to biases and normalisation scales too.").
		when(always).flag("decay-biases", "bool", "apply weight decay to biases and normalisation scales too (default true)"),
	floatKey("optimizer.clip_norm", func(f *File) *float32 { return &f.Optimizer.ClipNorm }, bounds{notNegative.contain, "above 0, or 0 for no clipping"}, "Gradient clipping: the maximum norm of the whole gradient, as in `clip_grad_norm_`.").or(byModel("0")).
		when(always).flag("clip-norm", "x", "clip the gradient to this norm, 0 for no clipping (default the model's own)"),
	optionalKey("optimizer.beta1", func(f *File) *Optional { return &f.Optimizer.Beta1 }, fraction, "Decay rate of the first moment in Adam and its variants. Within Muon the default is 0.8.").
		given("optimizer.type=adam"),
	optionalKey("optimizer.beta2", func(f *File) *Optional { return &f.Optimizer.Beta2 }, fraction, "Decay rate of the second moment in Adam and its variants. Within Muon the default is 0.95. It is also RMSprop's alpha (0.99) and Adadelta's rho (0.9).").
		given("optimizer.type=adam"),
	optionalKey("optimizer.epsilon", func(f *File) *Optional { return &f.Optimizer.Epsilon }, positive, "Term that adaptive optimizers add to the denominator. Adadelta's default is 1e-06, and Adagrad's 1e-10.").
		given("optimizer.type=adam"),
	floatKey("optimizer.clip_value", func(f *File) *float32 { return &f.Optimizer.ClipValue }, bounds{notNegative.contain, "above 0, or 0 for no clipping"}, "Maximum magnitude of each element of the gradient, as in `clip_grad_value_`. It applies after optimizer.clip_norm."),
	floatKey("optimizer.dampening", func(f *File) *float32 { return &f.Optimizer.Dampening }, fraction, "Dampening of SGD's momentum.").
		given("optimizer.momentum=0.9"),
	boolKey("optimizer.amsgrad", func(f *File) *bool { return &f.Optimizer.AMSGrad }, "Uses the AMSGrad variant of Adam or AdamW.").
		given("optimizer.type=adam"),
	boolKey("optimizer.centered", func(f *File) *bool { return &f.Optimizer.Centered }, "Lets RMSprop divide by the gradient's standard deviation.").
		given("optimizer.type=rmsprop"),
	wholeKey("optimizer.iterations", func(f *File) *int { return &f.Optimizer.Iterations }, 0, maxIterations, "Number of Muon's Newton-Schulz iterations.").or("5").
		example("3").given("optimizer.type=muon"),
	wholeKey("optimizer.block_rows", func(f *File) *int { return &f.Optimizer.BlockRows }, 0, maxBlockRows, "Muon orthogonalises a large layer in blocks of at most this many outputs. PyTorch's Muon takes each layer whole, so a layer with more outputs gets another update than there. The time of an update grows with the block.").or("64").
		example("32").given("optimizer.type=muon"),
	floatKey("optimizer.batchnorm_momentum", func(f *File) *float32 { return &f.Optimizer.BatchNormMomentum }, fraction, "Minimum momentum of the running statistics in batch normalisation, which would lag in a short job.").or("0; depends on the steps with Muon"),
	optionalKey("optimizer.bias.lr_factor", func(f *File) *Optional { return &f.Optimizer.Bias.LRFactor }, notNegative, "Learning rate multiplier for biases, including those of normalisation layers.").
		omits("1"),
	optionalKey("optimizer.bias.weight_decay", func(f *File) *Optional { return &f.Optimizer.Bias.WeightDecay }, notNegative, "Weight decay of biases. It overrides optimizer.decay_biases.").or("follows optimizer.decay_biases"),
	optionalKey("optimizer.scale.lr_factor", func(f *File) *Optional { return &f.Optimizer.Scale.LRFactor }, notNegative, "Learning rate multiplier for the scales of normalisation and subsampling layers.").
		omits("1"),
	optionalKey("optimizer.scale.weight_decay", func(f *File) *Optional { return &f.Optimizer.Scale.WeightDecay }, notNegative, "Weight decay of those scales. It overrides optimizer.decay_biases.").or("follows optimizer.decay_biases"),
	floatKey("average.decay", func(f *File) *float32 { return &f.Optimizer.Average.Decay }, fraction, "Decay of an exponential moving average (EMA) of the weights, which is then evaluated and saved. It spans about 1/(1 − decay) updates. 0 disables it.").
		withGroup(),
	wholeKey("average.ramp", func(f *File) *int { return &f.Optimizer.Average.Ramp }, 0, maxRamp, "EMA warm-up: multiplies the decay by (step ÷ steps)^ramp, so that the average follows the weights closely at first.").
		withGroup().given("average.decay=0.9"),
	boolKey("average.lookahead", func(f *File) *bool { return &f.Optimizer.Average.Lookahead }, "Lookahead: copies the average into the weights after each EMA update.").
		withGroup().given("average.decay=0.9"),
	wholeKey("average.every", func(f *File) *int { return &f.Optimizer.Average.Every }, 0, maxCount, "Number of training steps between EMA updates.").or("1").
		omits("1").given("average.decay=0.9"),
	choiceKey("schedule.type", func(f *File) *string { return &f.Schedule.Type }, schedules, lists.Or(schedules), "Learning rate schedule. plateau lowers the rate when schedule.metric stops improving, as ReduceLROnPlateau does.").or("the model's, or linear when fine-tuning; constant for a list of layers").
		when(always).example(ScheduleCosine, ScheduleLinear).flag("schedule", "name", "learning rate schedule: constant, step, cosine, linear or plateau (default the model's own)"),
	listKey("schedule.milestones", "list of epochs", func(f *File) *[]int { return &f.Schedule.Milestones }, numberList, setMilestones, checkMilestones, "Epochs after which the step schedule multiplies the learning rate by gamma, as in MultiStepLR.").
		when(func(f *File) bool { return f.Schedule.Type == ScheduleStep && f.Schedule.Every <= 0 }).example("[1, 2]").given("schedule={type: step, milestones: [1]}"),
	wholeKey("schedule.every", func(f *File) *int { return &f.Schedule.Every }, 0, maxCount, "Interval in epochs at which the step schedule multiplies the learning rate by gamma, as in StepLR.").
		when(func(f *File) bool { return f.Schedule.Type == ScheduleStep && f.Schedule.Every > 0 }).given("schedule={type: step, every: 1}"),
	floatKey("schedule.gamma", func(f *File) *float32 { return &f.Schedule.Gamma }, bounds{func(v float32) bool { return v > 0 && v <= 1 }, "above 0 and at most 1"}, "Decay factor of the step schedule.").
		when(func(f *File) bool { return f.Schedule.Type == ScheduleStep }).given("schedule={type: step, every: 1}"),
	floatKey("schedule.final_lr", func(f *File) *float32 { return &f.Schedule.FinalLR }, notNegative, "Final learning rate of the cosine and linear schedules.").
		when(func(f *File) bool { return f.Schedule.ends() }).example("0.01").given("schedule=cosine"),
	wholeKey("schedule.warmup_epochs", func(f *File) *int { return &f.Schedule.WarmupEpochs }, 0, maxCount, "Length of the linear warm-up in epochs.").
		when(always),
	wholeKey("schedule.warmup_steps", func(f *File) *int { return &f.Schedule.WarmupSteps }, 0, maxCount, "Like schedule.warmup_epochs, but in training steps.").
		when(always),
	wholeKey("schedule.scale_batch", func(f *File) *int { return &f.Schedule.ScaleBatch }, 0, maxCount, "Linear scaling rule: multiplies the learning rate by batch ÷ scale_batch. 0 disables it.").
		when(always),
	optionalKey("schedule.warmup_from", func(f *File) *Optional { return &f.Schedule.WarmupFrom }, fraction, "Fraction of the learning rate at which the warm-up starts.").or("1 ÷ (warm-up steps + 1)").
		given("schedule.warmup_steps=1"),
	curveKey("schedule.curve", func(f *File) *Curve { return &f.Schedule.Curve }, shareOfPeak, "Learning rates of the curve schedule, as fractions of optimizer.lr. A piece is a count of points and 1 to 9 evenly spaced values, which a polynomial joins: `[[5, 0.2, 1], [30, 0.1]]` is a line and a constant. The last value holds after the end.").
		example("[[2, 0.5, 1], [1, 0.1]]").given(someCurve),
	curveKey("schedule.momentum_curve", func(f *File) *Curve { return &f.Schedule.Momentum }, fraction, "Values of optimizer.momentum or optimizer.beta1 in the curve schedule, in the form of schedule.curve.").
		example("[[3, 0.95, 0.85]]").given(someCurve, "optimizer.momentum=0.9"),
	wholeKey("schedule.points_per_epoch", func(f *File) *int { return &f.Schedule.PointsPerEpoch }, 0, maxCount, "Number of the curves' points that are spread over each epoch's steps.").or("1").
		omits("1").given(someCurve),
	wordKey("schedule.metric", func(f *File) *string { return &f.Schedule.Plateau.Metric }, append(target.MetricNames(), MetricTrainLoss), "Metric that the plateau schedule follows on the validation split, or on the test split if there is none. train_loss is the mean loss of the epoch's training steps.").or(MetricLoss).
		omits(MetricLoss).example(MetricAccuracy, MetricTrainLoss).given(somePlateau),
	optionalKey("schedule.factor", func(f *File) *Optional { return &f.Schedule.Plateau.Factor }, plateauFactors, "Factor by which the plateau schedule multiplies the learning rate.").or("0.1, as in PyTorch").
		omits("0.1").given(somePlateau),
	optionalKey("schedule.patience", func(f *File) *Optional { return &f.Schedule.Plateau.Patience }, wholeEpochs, "Number of consecutive epochs without improvement that the plateau schedule tolerates. One more lowers the rate.").or("10, as in PyTorch").
		omits("10").example("2", "0").given(somePlateau),
	optionalKey("schedule.threshold", func(f *File) *Optional { return &f.Schedule.Plateau.Threshold }, notNegative, "The plateau schedule counts only a change above this as an improvement.").or("0.0001, as in PyTorch").
		omits("0.0001").given(somePlateau),
	wordKey("schedule.threshold_mode", func(f *File) *string { return &f.Schedule.Plateau.ThresholdMode }, []string{ThresholdRelative, ThresholdAbsolute}, "With rel, schedule.threshold is a fraction of the best value. With abs it is a difference, and 0.01 is one percentage point of accuracy.").or(ThresholdRelative + ", as in PyTorch").
		omits(ThresholdRelative).given(somePlateau),
	wholeKey("schedule.cooldown", func(f *File) *int { return &f.Schedule.Plateau.Cooldown }, 0, maxCount, "Number of epochs after a reduction that do not count against schedule.patience.").
		given(somePlateau),
	floatKey("schedule.min_lr", func(f *File) *float32 { return &f.Schedule.Plateau.MinLR }, notNegative, "Lowest learning rate to which the plateau schedule reduces each parameter group.").
		given(somePlateau),
	optionalKey("schedule.epsilon", func(f *File) *Optional { return &f.Schedule.Plateau.Epsilon }, notNegative, "The plateau schedule skips a reduction that changes the rate by no more than this.").or("1e-08, as in PyTorch").
		omits("1e-08").given(somePlateau),
	listKey("schedule.changes", "list of changes, or none", func(f *File) *[]RateChange { return &f.Schedule.Changes }, changeLines, setRateChanges, checkRateChanges, "Changes of the learning rate, such as `"+someRateChange+"`. After that many epochs, the factor multiplies the schedule's rates until the next change. An optional divisor divides the factor. A change's lr_factors replace the lr_factor of each parameter group. Written by a script's epoch loop.").
		usedIf(func(f *File) bool { return len(f.Schedule.Changes) > 0 }).
		example("[{after: 1, factor: 0.5}, {after: 2, factor: 0, lr_factors: [2]}]").given("parameter_groups=[{tensors: [0]}]"),
	listKey("parameter_groups", "list of groups, or none", func(f *File) *[]ParameterGroup { return &f.ParameterGroups }, itemLines, setParameterGroups, checkParameterGroups, "Parameter groups, such as `"+someGroup+"`. Each may have its own lr_factor, weight_decay, curve, momentum_curve and min_lr. tensors names tensors, layers or blocks; the longest matching name decides.").
		example("[{tensors: [0, fc.bias], lr_factor: 0, weight_decay: 0.5, curve: [[3, 1]], momentum_curve: [[3, 0.5]]}]").given(someCurve, "optimizer.momentum=0.9"),
	listKey("stages", "list of stages, or none", func(f *File) *[]Stage { return &f.Stages }, itemLines, setStages, checkStages, "Training stages, each with its own frozen layers, batch normalisation mode and learning rates. The schedule and the optimizer restart in each stage.").or("none; when fine-tuning, first the head and then all layers").
		example("[{lr_factor: 0.5}]"),
	wholeKey("low_rank", func(f *File) *int { return &f.LowRank }, 0, maxLowRank, "Low-rank gradients: wide layers send a sketch of this rank in place of their gradient. It reduces traffic, changes the model, and needs adamw, adam or muon. 0 sends full gradients.").
		given("optimizer=adamw").flag("low-rank", "n", "send low-rank gradients of this rank, such as 32, for slow links; changes the model (default 0, full gradients)"),
	wholeKey("local_steps", func(f *File) *int { return &f.LocalSteps }, 1, maxLocalSteps, "Local SGD: optimizer steps that each micro-batch takes independently between synchronisations. It reduces traffic and changes the model.").
		omits("1").completedBy(completeOuter).when(func(f *File) bool { return f.LocalSteps > 1 }).flag("local-steps", "n", "local SGD for slow links: optimizer steps between synchronisations; changes the model (default 1)"),
	optionalKey("outer.lr", func(f *File) *Optional { return &f.Outer.LR }, positive, "Learning rate of the outer optimizer, which applies the mean update after each round of local_steps.").or("0.7").
		given("local_steps=2"),
	optionalKey("outer.momentum", func(f *File) *Optional { return &f.Outer.Momentum }, fraction, "Nesterov momentum of the outer optimizer.").or("0.85").
		given("local_steps=2"),
	textKey("wire.format", func(f *File) *string { return &f.Wire.Format }, func(f *File) error { return checkWireFormat(f.Wire.Format) }, "Number format in which gradients are sent. bf16 halves their size and changes the model.").of(WireFloat32, WireBFloat16).
		as(func(r *Recipe) any { return &r.Wire }).withGroup(),
	wholeKey("wire.unit", func(f *File) *int { return &f.Wire.Unit }, 0, maxMicroBatches, "With bf16, the number of micro-batches that are summed before rounding, a power of two.").or("1").
		as(func(r *Recipe) any { return &r.WireUnit }).completedBy(completeWireUnit).withGroup().given("wire=bf16").example("2"),
	wholeKey("simulate_compute_ms", func(f *File) *int { return &f.SimulateComputeMS }, 0, int(MaxSimulate.Milliseconds()), "For cluster benchmarks: workers sleep for this many milliseconds instead of computing."),
	wholeKey("workers.min", func(f *File) *int { return &f.Workers.Min }, 1, maxWorkers, "Number of workers to wait for before the first step.").
		when(always),
	wholeKey("workers.max", func(f *File) *int { return &f.Workers.Max }, 0, maxWorkers, "Maximum number of workers. 0 means no limit.").
		when(always),
	wholeKey("checkpoint.every", func(f *File) *int { return &f.Checkpoint.Every }, 0, maxCount, "Number of training steps between checkpoints. 0 saves one at the end of each epoch.").
		when(always),
	wholeKey("checkpoint.keep", func(f *File) *int { return &f.Checkpoint.Keep }, 1, 1<<16, "Number of checkpoints to keep in addition to the best one. Fine-tuning lowers the default to 1.").
		when(always),
	choiceKey("checkpoint.best", func(f *File) *string { return &f.Checkpoint.Best }, append(target.MetricNames(), BestNone, ""), lists.Or(target.MetricNames())+", or "+BestNone, "Metric that selects the best checkpoint, on the validation split.").or("early_stop.metric; none without a validation split"),
	wholeKey("priority", func(f *File) *int { return &f.Priority }, -100, 100, "Scheduling priority. Jobs with a higher priority get workers first."),
	floatKey("audit", func(f *File) *float32 { return &f.Audit }, bounds{func(v float32) bool { return v >= 0 && v <= 1 }, "from 0 to 1"}, "Fraction of the work that a second worker recomputes, to detect faulty machines."),
	listKey("tags", "list of words", func(f *File) *[]string { return &f.Labels.Tags }, quotedList, setTags, func(f *File) error { return Metadata{Tags: f.Labels.Tags}.Check() }, "Tags for finding and filtering jobs."),
	notesKey("notes", "Free-form notes about the job.").
		escaped(maxItems / 2),
	wholeKey("schedule.start.epochs", func(f *File) *int { return &f.Schedule.Start.Epochs }, 0, maxCount, "Number of epochs trained before this job starts. Written by `train --resume`.").
		withGroup().given(someStart),
	textKey("schedule.start.state", func(f *File) *string { return &f.Schedule.Start.State }, noCheck, "Digest of the state that the job starts from. Written by `train --resume`.").
		withGroup().inQuotes().example(strings.Repeat("2", 64)).given(someStart),
	textKey("schedule.start.manifest", func(f *File) *string { return &f.Schedule.Start.Manifest }, noCheck, "Digest of that state's manifest. Written by `train --resume`.").
		withGroup().inQuotes().example(strings.Repeat("2", 64)).given(someStart),
	wholeKey("schedule.start.missed", func(f *File) *int { return &f.Schedule.Start.Missed }, -maxCount, maxCount, "Number of earlier training steps that Adam's moments do not include. Written by `train --resume`.").
		given(someStart),
	textKey("schedule.start.best", func(f *File) *string { return &f.Schedule.Start.Plateau.Best }, checkPlateauBest, "Best value of the plateau schedule's metric before this job starts. Written by `train --resume`.").
		example("0.25").given(someStart),
	wholeKey("schedule.start.bad_epochs", func(f *File) *int { return &f.Schedule.Start.Plateau.BadEpochs }, 0, maxCount, "Number of earlier epochs that count against schedule.patience. Written by `train --resume`.").
		given(someStart),
	wholeKey("schedule.start.cooling", func(f *File) *int { return &f.Schedule.Start.Plateau.Cooldown }, 0, maxCount, "Number of epochs that remain of schedule.cooldown. Written by `train --resume`.").
		given(someStart),
	wholeKey("schedule.start.reductions", func(f *File) *int { return &f.Schedule.Start.Plateau.Reductions }, 0, maxCount, "Number of the plateau schedule's earlier reductions. Written by `train --resume`.").
		example("1").given(someStart),
	pathKey("schedule.start.run", func(f *File) *string { return &f.Schedule.Start.Run }, noCheck, "Run that the job continues. Written by `train --resume`.").
		given(someStart),
	pathKey("model.weights", func(f *File) *string { return &f.Weights.From }, checkWeightsFrom, "Pretrained weights for transfer learning: a file, a folder, a cluster's job, or ORG/NAME[@REVISION] on Hugging Face. Their config.json, if any, sets the architecture and preprocessing.").
		given(someLoaded).flag("weights", "source", "start from the weights in a .safetensors or .pt file, a folder, a cluster's job, or ORG/NAME on Hugging Face"),
	boolKey("model.pretrained", func(f *File) *bool { return &f.Pretrained }, "Downloads the model's pretrained weights, at a pinned revision, and fine-tunes them. false trains from scratch and downloads nothing. The model auto then is the fast network of the effort, and with true it compares only pretrained networks.").or("on your own images, true if the model has such weights; on a teaching set, false").
		when(func(f *File) bool { return f.Pretrained && f.Weights.From == "" }).given("model=resnet18").flag("pretrained", "bool", "fine-tune published weights, as is the default on your own images; --pretrained=false trains from scratch and downloads nothing"),
	textKey("model.weights_key", func(f *File) *string { return &f.Weights.Key }, checkWeightsKey, "Key or prefix of the state dict to load, if the weights file has several.").or("the EMA weights, otherwise the only state dict that fits").
		when(func(f *File) bool { return f.Weights.From != "" && f.Weights.Key != "" }).given("model.weights=net").flag("weights-key", "key", "state dict to load if the weights file has several, such as teacher"),
	boolKey("model.weights_partial", func(f *File) *bool { return &f.Weights.Partial }, "Accepts weights that cover only part of the backbone. The other layers are initialised randomly.").
		when(func(f *File) bool { return f.Weights.From != "" && f.Weights.Partial }).given("model.weights=net"),
	boolKey("model.drop_classes", func(f *File) *bool { return &f.DropClasses }, "Accepts an update whose data lacks classes or targets of the model that it starts from. The resolved job does not need it.").
		when(func(f *File) bool {
			return f.DropClasses && f.Weights.Loaded == Loaded{} && f.Schedule.Start == Start{}
		}).since(11).
		flag("drop-classes", "bool", "let an update forget the classes of --weights that its data lacks"),
	listKey("model.freeze", "list of names", func(f *File) *[]string { return &f.Weights.Freeze }, quotedList, setFreeze, func(f *File) error { return Weights{Freeze: f.Weights.Freeze}.check() }, "Layers, blocks or patterns such as bn* to freeze. backbone means all but the last layer with weights, and ..NAME all up to that layer or block.").
		flag("freeze", "layers", "comma-separated layers to freeze; backbone means all but the last layer with weights, and ..NAME means all up to NAME"),
	listKey("model.update_statistics", "list of names", func(f *File) *[]string { return &f.UpdateStatistics }, quotedList, setUpdateStatistics, func(f *File) error { return checkLayerNames("model.update_statistics", f.UpdateStatistics) }, "Layers whose batch normalisations use and update batch statistics although model.freeze names them, as in PyTorch.").
		example("[backbone]"),
	textKey("model.loaded.digest", func(f *File) *string { return &f.Weights.Loaded.Digest }, noCheck, "Digest of the weights that were loaded into the network. Written when the job is submitted.").
		when(func(f *File) bool { return f.Weights.Loaded != Loaded{} }).writesGroup(loadedText).example(strings.Repeat("2", 64)).given(someLoaded),
	textKey("model.loaded.manifest", func(f *File) *string { return &f.Weights.Loaded.Manifest }, noCheck, "Digest of the loaded weights' manifest. Written when the job is submitted.").
		when(never).example(strings.Repeat("2", 64)).given(someLoaded),
	textKey("model.loaded.for", func(f *File) *string { return &f.Weights.Loaded.For }, noCheck, "Checksum of the settings for which the weights were loaded. Written when the job is submitted.").
		when(never).given(someLoaded),
	pathKey("teacher.from", func(f *File) *string { return &f.Teacher.From }, noCheck, "Knowledge distillation: a run, a model file or a cluster's job whose probabilities the network learns besides the labels.").or("none").
		given(someTeacher).flag("teacher", "run", "knowledge distillation: also learn from the predictions of this run, model file or cluster's job"),
	floatKey("teacher.temperature", func(f *File) *float32 { return &f.Teacher.Temperature }, temperatures, "Divides the logits of teacher and student, so that the less probable classes count more.").or(fmt.Sprint(defaultTemperature, " with a teacher")).
		example("3").given(someTeacher),
	textKey("teacher.loaded.manifest", func(f *File) *string { return &f.Teacher.Loaded.Manifest }, noCheck, "Digest of the manifest of the teacher's file. Written when the job is submitted.").
		when(func(f *File) bool { return f.Teacher.Loaded != LoadedTeacher{} }).writesGroup(loadedTeacherText).example(strings.Repeat("2", 64)).given(someTeacher),
	wholeKey("teacher.loaded.bytes", func(f *File) *int { return &f.Teacher.Loaded.Bytes }, 0, maxCount, "Size of the teacher's file. Written when the job is submitted.").
		when(never).example("2").given(someTeacher),
	wholeKey("teacher.loaded.mmacs", func(f *File) *int { return &f.Teacher.Loaded.MMACs }, 0, maxCount, "Millions of multiply-adds that the teacher takes for an image. Written when the job is submitted.").
		when(never).example("2").given(someTeacher),
	boolKey("record", func(f *File) *bool { return &f.origin.record }, "Marks a run's job.yaml. Such a file gets no default that its run may not have had.").or("false, unless the file has every key that a dry run always prints").
		when(never),
}

// These overrides give valid values to the groups that a program writes.
var (
	someStart  = fmt.Sprintf("schedule.start={epochs: 1, state: %[1]q, manifest: %[1]q}", strings.Repeat("1", 64))
	someLoaded = fmt.Sprintf("model.loaded={digest: %[1]q, manifest: %[1]q}", strings.Repeat("1", 64))
)

// leading describes File.leadingMetric.
const leading = "accuracy; balanced_accuracy with class weights or balanced sampling; mean_average_precision for multi-label data; mae for regression, and r2 with several targets"

// byModel describes a default that a named model chooses.
func byModel(otherwise string) string {
	return "the model's; " + otherwise + " for a list of layers"
}

// shorthands lists the groups that may be written as one text, with the key
// that the text sets: data: digits means data: {name: digits}.
var shorthands = map[string]string{"model": "model.name", "data": "data.name", "optimizer": "optimizer.type", "schedule": "schedule.type", "wire": "wire.format", "teacher": "teacher.from"}

// lookup returns the key with this path, or nil.
func lookup(path string) *key { return keysByPath()[path] }

var keysByPath = sync.OnceValue(func() map[string]*key {
	byPath := map[string]*key{}
	for i := range keys {
		byPath[keys[i].path] = &keys[i]
	}
	return byPath
})

// parent returns the group of a key, "" at the top level.
func parent(path string) string { return path[:max(0, strings.LastIndexByte(path, '.'))] }

// leaf returns the name of a key within its group.
func leaf(path string) string { return path[strings.LastIndexByte(path, '.')+1:] }

// group returns path if keys lie under it, else "".
func group(path string) string {
	for _, k := range keys {
		if strings.HasPrefix(k.path, path+".") {
			return path
		}
	}
	return ""
}

// isIn reports whether the key lies under a group.
func (k *key) isIn(group string) bool {
	rest, ok := strings.CutPrefix(k.path, group)
	return ok && strings.HasPrefix(rest, ".")
}

// byGroup returns the keys in the table's order, except that those of a group stand together.
func byGroup() []*key { return keysUnder("") }

func keysUnder(prefix string) (all []*key) {
	for _, name := range children(prefix) {
		if k := lookup(prefix + name); k != nil {
			all = append(all, k)
		} else {
			all = append(all, keysUnder(prefix+name+".")...)
		}
	}
	return all
}

// children lists the names directly under a prefix such as "" or "optimizer.".
func children(prefix string) []string {
	var names []string
	for _, k := range keys {
		if rest, ok := strings.CutPrefix(k.path, prefix); ok {
			name, _, _ := strings.Cut(rest, ".")
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

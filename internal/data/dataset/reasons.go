package dataset

// These are the reasons to leave images out. Programs rely on them. A note that tells of the same images has
// the reason as its name.
const (
	NoRow        = "no_row"
	NoLabel      = "no_label"
	NoMatch      = "no_match"
	NoClass      = "no_class"
	BesideSplits = "beside_splits"
	UnknownClass = "unknown_class"
	UnreadFormat = "unread_format"
	MissingFile  = "missing_file"
	Unreadable   = "unreadable"
	Excluded     = "excluded"
	Unexplained  = "other"

	UnreadableUnlabelled = "unreadable_unlabelled"

	ExcludedByFlag = "excluded_by_flag"
	OutsideSplits  = "outside_splits"
	UnusedSplit    = "unused_split"
	Withheld       = "withheld_label"
	Unsorted       = "unsorted"
	Derived        = "derived"
	Figure         = "figure"
	OtherSource    = "other_source"
	Duplicate      = "duplicate"
	LikeHeldOut    = "like_held_out"
	Unfamiliar     = "unfamiliar"

	// These images are in the set's own test or validation split, and depend on the training.
	LeakedTest       = "leaked_test"
	LeakedValidation = "leaked_validation"
	// These test images have trained a job's initial weights or a teacher.
	SeenTest = "seen_test"
)

// reasons has the words for each reason. A fact follows a number of images. The reasons without a remedy
// are intended: the user has asked for them, or ordinary sets have such images.
var reasons = map[string]struct{ fact, remedy string }{
	NoRow:        {"without a row in the table of labels", "add rows for them, or name them with --exclude"},
	NoLabel:      {"with a blank or uncertain label", "label them, since such images are often the hard ones"},
	NoMatch:      {"whose path gives no label", "correct --label-pattern, or name them with --exclude"},
	NoClass:      {"beside the class folders", "move them into those, or name them with --exclude"},
	BesideSplits: {"in class folders beside the splits", "move them into the training folder, or name them with --exclude"},
	UnknownClass: {"in a validation split that does not fit the training split", "give both the same classes"},
	UnreadFormat: {"in a format that is not read", "convert them to PNG or TIFF, or name them with --exclude"},
	MissingFile:  {"with a row but without a file", "add the files"},
	Unreadable:   {"that cannot be read", "replace the files"},
	Excluded:     {"that corrections exclude", "exclude only images that the model will never get, since leaving out hard ones flatters the accuracy"},
	Unexplained:  {"for another reason", "put them among the examples, or name them with --exclude"},

	UnreadableUnlabelled: {"without a label that cannot be read", "replace the files"},

	ExcludedByFlag: {fact: "that --exclude names"},
	OutsideSplits:  {fact: "outside the named splits"},
	UnusedSplit:    {fact: "in an unused split"},
	Withheld:       {fact: "with a withheld label"},
	Unsorted:       {fact: "that --sort-into gave no class"},
	Derived:        {fact: "like masks or thumbnails"},
	Figure:         {fact: "like previews or figures"},
	OtherSource:    {fact: "in other files than those that are read"},
	Duplicate:      {fact: "repeating a training image"},
	LikeHeldOut:    {fact: "related to a held-out image"},
	Unfamiliar:     {fact: "that the teacher finds out-of-distribution"},

	LeakedTest:       {fact: "in the test split with a copy or a group in the training"},
	LeakedValidation: {fact: "in the validation split with a copy or a group in the training"},
	SeenTest:         {fact: "in the test split that trained the initial weights or a teacher"},
}

// FactOf returns the words that follow a number of images with this reason, or "" if it is unknown.
func FactOf(reason string) string { return reasons[reason].fact }

// IsIntended reports whether a reason needs no caution.
func IsIntended(reason string) bool {
	words, known := reasons[reason]
	return known && words.remedy == ""
}

package coding

// Pages says what the chosen bands of a file are. TIFF's pages can be chosen as bands, whatever they are.
// LikeRows is also told if no bands are chosen.
type Pages uint8

// These are the kinds of pages.
const (
	Channels  Pages = iota // the bands are not pages, or the file says that its pages are channels
	Unnamed                // the file does not say
	Slices                 // the file says that they are not channels
	Unclear                // its descriptions are damaged, do not fit its pages, or contradict each other
	MaybeRows              // the pages have the shape that the rows of a bands-last array would have
	LikeRows               // they are also too narrow for images, and the file does not describe them
)

// NameAxes is the remedy for an array of height × width × bands without names.
const NameAxes = "save an array of height × width × bands with `tifffile.imwrite('NEW.tif', array, metadata={'axes': 'YXC'})`, or with 'CYX' if its bands come first"

// String describes what is chosen, as a plural noun.
func (p Pages) String() string {
	return [...]string{
		Channels:  "channels",
		Unnamed:   "pages that the file does not describe",
		Slices:    "pages that the file calls slices, time points or separate images",
		Unclear:   "pages whose description is incomplete or contradictory",
		MaybeRows: "pages that may be single rows of an image",
		LikeRows:  "narrow pages that look like the rows of one image",
	}[p]
}

// Doubtful reports whether the file gives a reason to doubt that its pages are channels.
func (p Pages) Doubtful() bool { return p > Unnamed }

// Remedy says how to get a file whose pages are known to be channels.
func (p Pages) Remedy() string {
	if p == Unnamed || p == MaybeRows || p == LikeRows {
		return "to say which axis has the bands, " + NameAxes
	}
	return "if you want channels, save the files again with their channels marked, as in an ImageJ hyperstack"
}

// Warning is like Trained.Notice, for doubtful pages.
func (p Pages) Warning() string {
	if !p.Doubtful() {
		return ""
	}
	return "the image is read from " + p.String() + ": " + p.Remedy()
}

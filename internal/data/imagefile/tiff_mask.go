package imagefile

// tiffMask returns the pixels that GDAL's internal mask leaves out of a TIFF file with this many pixels. The
// mask is the second directory, with a bit for each pixel. The result is nil without a readable mask.
func tiffMask(content []byte, height, width int) []bool {
	const isMask = 4 // in tagReduced
	d, err := newDirectory(fileOf(content))
	if err != nil || d.next == 0 || d.read(d.next) != nil {
		return nil
	}
	value := func(tag int, otherwise uint32) int { v, _ := d.value(tag, otherwise); return v } // a damaged tag counts as missing
	if value(tagReduced, 0) != isMask || value(tagHeight, 0) != height || value(tagWidth, 0) != width || value(tagBits, 1) != 1 || value(tagSamples, 1) != 1 {
		return nil
	}
	t := tiffFile{directory: d, width: width, height: height, bits: 1, samples: 1, numbers: unsignedSamples, colours: blackIsZero, predictor: noPredictor}
	t.compression = value(tagCompression, plain)
	read, err := t.reader()
	if err != nil || t.compression == packedJPEG {
		return nil
	}
	masked := make([]bool, height*width)
	err = read(func(int) bool { return true }, func(line []byte, pixel, width, _, _ int) {
		for x := range width {
			masked[pixel+x] = line[x/8]>>(7-x%8)&1 == 0
		}
	})
	if err != nil {
		return nil
	}
	return masked
}

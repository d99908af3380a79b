package coding

import (
	"cmp"
	"fmt"

	"convoy/internal/text"
	"convoy/job"
)

// This file says how much a centre crop cuts off a data set's photos. The start of a job, its result
// and `data check` report it by the same rule.

// MaxAspectRatioSamples is the largest number of aspect ratios that describe a set to a cluster.
const MaxAspectRatioSamples = 64

const (
	// A photo is long if its proportions let a crop keep less of its length. A square keeps 67 % of a
	// photo of 3:2, and 56 % of one of 16:9.
	leastKept = 0.6
	// Most collections have a few panoramas. They matter from this share on.
	leastLong = 0.2
)

// CropLoss is what a crop cuts off long photos. It is zero if they are too few to matter.
type CropLoss struct {
	Photos float64 // the share of all photos that are long
	Length float64 // the mean share of their length that is cut off
}

// kept returns the share of a photo's length that a crop keeps. Both are given as width ÷ height.
func kept(photo, crop float32) float64 { return float64(min(photo/crop, crop/photo)) }

// LosesMuchToCrop reports whether a photo loses much to a crop. Both are given as width ÷ height.
func LosesMuchToCrop(photo, crop float32) bool { return photo > 0 && kept(photo, crop) < leastKept }

// CropLossOf returns what photos lose to the largest crop of an aspect ratio.
func CropLossOf(photos []float32, crop float32) CropLoss {
	var long, cut float64
	for _, photo := range photos {
		if LosesMuchToCrop(photo, crop) {
			long, cut = long+1, cut+1-kept(photo, crop)
		}
	}
	if long == 0 || long/float64(len(photos)) < leastLong {
		return CropLoss{}
	}
	return CropLoss{long / float64(len(photos)), cut / long}
}

// CropLossInJob returns what a job's images lose. It calls aspectRatios only if the job crops photos that have
// their own sizes.
func CropLossInJob(r job.Recipe, aspectRatios func() []float32) CropLoss {
	d, ownSizes := r.Data, r.Data.Photos != job.Reduction{}
	if d.Exact { // the crop is the script's own
		return CropLoss{}
	}
	if r.Input.Fit != job.FitCrop && (r.Input.Fit != "" || !ownSizes) {
		return CropLoss{}
	}
	photos := []float32{float32(d.Width) / float32(d.Height)}
	height, width := r.Input.Resized(d)
	crop := float32(width) / float32(height)
	if r.Input.Fit == "" { // the set crops them to its own size
		crop = photos[0]
	}
	if ownSizes {
		photos = aspectRatios()
	}
	l := CropLossOf(photos, crop)
	if l != (CropLoss{}) {
		l.Length = 1 - float64((1-l.Length)*job.Decimal(cmp.Or(r.Input.CropPct, 1)))
	}
	return l
}

// String completes a sentence whose subject is the crop.
func (l CropLoss) String() string {
	return fmt.Sprintf("cuts off %.0f %% of the length of %sthe images", 100*l.Length, text.If(l.Photos < 1, fmt.Sprintf("about %.0f %% of ", 100*l.Photos)))
}

// CropFlags returns the flags with which a job sees whole photos.
func CropFlags(in job.Input) string {
	return "--fit squash" + text.If(cmp.Or(in.CropPct, 1) < 1, " --set input.crop_pct=1")
}

package data

import (
	"fmt"

	"convoy/job"
)

// ImageNetMoments returns the mean and the deviation of each channel that torchvision's
// pretrained networks expect. Grey images get the means over the colours.
func ImageNetMoments(channels int) (mean, deviation []float64, err error) {
	switch channels {
	case 1:
		return []float64{0.449}, []float64{0.226}, nil
	case 3:
		return []float64{0.485, 0.456, 0.406}, []float64{0.229, 0.224, 0.225}, nil
	}
	return nil, nil, fmt.Errorf("input.normalize %s needs images of 1 or 3 channels, not %d: set it to %s", job.NormalizeImageNet, channels, job.NormalizeSet)
}

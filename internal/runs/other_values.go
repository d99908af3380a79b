package runs

import "convoy/internal/notice"

// OtherValues is the kind of caution for scored files whose values differ from those of the training files,
// as with another depth.
const OtherValues = "other_values"

func (e Evaluated) otherValues() []Caution {
	if e.Unlike == "" {
		return nil
	}
	return []Caution{Caution{}.saying(notice.Cautionf(OtherValues, "The figures may be too low. In some or all images, %s.", e.Unlike))}
}

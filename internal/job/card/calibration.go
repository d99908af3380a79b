package card

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"

	"convoy/digest"
	"convoy/internal/numeric/measure"
	"convoy/internal/numeric/novelty"
)

// CalibrationKey is in the metadata of a calibrated model only. Earlier releases ignore it.
const CalibrationKey = "calibration"

// Calibration is what `model calibrate` adds to a model. The zero value is none.
type Calibration struct {
	Temperature measure.Temperature // 0 for a regression model, which has only a Summary
	FittedOn    Examples

	// An image is unfamiliar if its distance from Summary is above MaxDistance, which the share Accept
	// of the held-out images stays within. Summary is nil if the model accepts all images.
	Summary     *novelty.Summary
	MaxDistance float32
	Accept      float64
}

// IsZero reports whether the model has no calibration.
func (c Calibration) IsZero() bool { return c.Temperature == 0 && c.Summary == nil }

// Examples names the images of a fit.
type Examples struct {
	Manifest string `json:"manifest"` // the digest of their data set
	Split    string `json:"split"`
	Count    int    `json:"examples"`
}

// Folds is the Split of a fit on the held-out predictions of a cross-validation.
const Folds = "folds"

// calibrationJSON is the value of CalibrationKey.
type calibrationJSON struct {
	Temperature measure.Temperature `json:"temperature"`
	FittedOn    Examples            `json:"fitted_on"`
	Familiar    *familiarJSON       `json:"familiar,omitempty"`
}

type familiarJSON struct {
	Method      string  `json:"method"`
	Accept      float64 `json:"accept"`
	MaxDistance float32 `json:"max_distance"`
	Features    int     `json:"features"`
	Digest      string  `json:"digest"`     // of the prototypes
	Prototypes  string  `json:"prototypes"` // in Base64
}

// cosine is the method of package novelty. Another method needs another name, which this release rejects.
const cosine = "cosine"

const maxCalibrationText = novelty.MaxBytes*4/3 + 1<<12 // bytes

// json writes the neutral temperature 1 for a regression model, because earlier releases refuse a file without one.
func (c Calibration) json() calibrationJSON {
	j := calibrationJSON{Temperature: cmp.Or(c.Temperature, 1), FittedOn: c.FittedOn}
	if c.Summary != nil {
		b := c.Summary.Bytes()
		j.Familiar = &familiarJSON{cosine, c.Accept, c.MaxDistance, c.Summary.Features, digest.Of(b).String(), base64.StdEncoding.EncodeToString(b)}
	}
	return j
}

// EncodeCalibration returns the value of CalibrationKey.
func EncodeCalibration(c Calibration) ([]byte, error) { return json.Marshal(c.json()) }

// DecodeCalibration reads and checks the result of EncodeCalibration.
func DecodeCalibration(value []byte) (Calibration, error) {
	return readCalibration(map[string]string{CalibrationKey: string(value)})
}

// readCalibration returns the zero value for a model that is not calibrated.
func readCalibration(meta map[string]string) (c Calibration, err error) {
	if _, ok := meta[CalibrationKey]; !ok {
		return c, nil
	}
	var j calibrationJSON
	if err := decode(meta, CalibrationKey, maxCalibrationText, &j); err != nil {
		return c, err
	}
	if j.Temperature < measure.MinTemperature || j.Temperature > measure.MaxTemperature {
		return c, fmt.Errorf("%s.temperature: %v, want %v to %v", CalibrationKey, j.Temperature, measure.MinTemperature, measure.MaxTemperature)
	}
	c = Calibration{Temperature: j.Temperature, FittedOn: j.FittedOn}
	if f := j.Familiar; f != nil {
		c.MaxDistance, c.Accept = f.MaxDistance, f.Accept
		if c.Summary, err = f.summary(); err != nil {
			return c, fmt.Errorf("%s.familiar: %w", CalibrationKey, err)
		}
	}
	return c, nil
}

func (f familiarJSON) summary() (*novelty.Summary, error) {
	switch b, err := base64.StdEncoding.DecodeString(f.Prototypes); {
	case f.Method != cosine:
		return nil, fmt.Errorf("the method is %.40q, want %s", f.Method, cosine)
	case f.Accept <= 0 || f.Accept >= 1:
		return nil, fmt.Errorf("accept is %v, want a share between 0 and 1", f.Accept)
	case f.MaxDistance <= 0:
		return nil, fmt.Errorf("max_distance is %v, want more than 0", f.MaxDistance)
	case err != nil || digest.Of(b).String() != f.Digest:
		return nil, errors.New("the prototypes are damaged")
	default:
		return novelty.Parse(b, f.Features)
	}
}

// Fits returns an error if the Summary is not for a network with that many features.
func (c Calibration) Fits(features int) error {
	if c.Summary.Features == features {
		return nil
	}
	return recalibrate(fmt.Errorf("%s is for %d features, but the network has %d", CalibrationKey, c.Summary.Features, features))
}

func recalibrate(err error) error {
	if err != nil {
		return fmt.Errorf("the model's metadata: %w: use the release that wrote the file, or run `coordinator model calibrate` on its run again", err)
	}
	return nil
}

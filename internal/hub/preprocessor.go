package hub

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"regexp"
	"strconv"

	"convoy/job"
)

// preprocessor is Transformers' preprocessor_config.json.
type preprocessor struct {
	Resizes    bool       `json:"do_resize"`
	Size       sides      `json:"size"`
	Square     bool       `json:"default_to_square"` // one number is both sides, not the shorter one
	Resample   *int       `json:"resample"`          // Pillow's number of the filter
	CropPct    float64    `json:"crop_pct"`
	Crops      bool       `json:"do_center_crop"`
	CropSize   sides      `json:"crop_size"`
	Rescales   bool       `json:"do_rescale"`
	Factor     float64    `json:"rescale_factor"`
	Normalizes bool       `json:"do_normalize"`
	Mean       perChannel `json:"image_mean"`
	Std        perChannel `json:"image_std"`
}

// sides is a size of Transformers. What one number means depends on the preprocessor.
type sides struct {
	Height   int `json:"height"`
	Width    int `json:"width"`
	Shortest int `json:"shortest_edge"`
	Longest  int `json:"longest_edge"`
	number   int
}

func (s *sides) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	*s = sides{}
	if d.PeekKind() != jsontext.KindBeginObject {
		return jsonv2.UnmarshalDecode(d, &s.number)
	}
	type fields sides
	return jsonv2.UnmarshalDecode(d, (*fields)(s))
}

// convNextWarps is the size from which ConvNeXt's preprocessor, which ResNets use, squashes.
const convNextWarps = 384

var pillowFilters = map[int]string{0: "nearest", 1: "lanczos", 2: job.FilterBilinear, 3: job.FilterBicubic, 4: "box", 5: "hamming"}

// preprocessors has the kinds whose steps Convoy has, with Transformers' values for missing keys.
// The user must supply a missing size or normalisation.
var preprocessors = map[string]string{
	"":            `{}`,
	"ConvNext":    `{"resample": 3, "crop_pct": 0.875}`,
	"ViT":         `{"resample": 2, "default_to_square": true}`,
	"Beit":        `{"resample": 3, "default_to_square": true, "crop_size": 224}`,
	"DeiT":        `{"resample": 3, "default_to_square": true, "do_center_crop": true, "crop_size": 224}`,
	"Bit":         `{"resample": 3, "do_center_crop": true, "crop_size": 224}`,
	"CLIP":        `{"resample": 3, "do_center_crop": true, "crop_size": 224}`,
	"MobileNetV2": `{"resample": 2, "do_center_crop": true, "crop_size": 224}`,
}

var kindEnding = regexp.MustCompile(`(ImageProcessor(Fast|Pil)?|FeatureExtractor)$`)

// preprocessing adds the settings of preprocessor_config.json to c.
func (m *Model) preprocessing(ctx context.Context, c *Config) error {
	var all map[string]any
	if err := m.decode(ctx, preprocessorFile, &all); err != nil {
		return err
	}
	c.account(inPreprocessor, all)
	class := cmp.Or(textOf(all["image_processor_type"]), textOf(all["feature_extractor_type"]))
	kind := kindEnding.ReplaceAllString(class, "")
	p := preprocessor{Resizes: true, Rescales: true, Normalizes: true, Factor: 1.0 / 255}
	if defaults, known := preprocessors[kind]; !known {
		c.OtherInput = append(c.OtherInput, "image_processor_type="+clip(class))
	} else if err := json.Unmarshal([]byte(defaults), &p); err != nil {
		return err
	}
	if err := m.decode(ctx, preprocessorFile, &p); err != nil {
		return err
	}
	if !p.fit(c, kind == "ConvNext") {
		steps, err := json.Marshal(map[string]any{"do_resize": p.Resizes, "size": all["size"], "do_center_crop": p.Crops, "crop_size": all["crop_size"]})
		if err != nil {
			return err
		}
		c.OtherInput = append(c.OtherInput, clip(string(steps)))
	}
	p.normalize(c)
	return nil
}

// spelled replaces one number by the sides that it means.
func (s sides) spelled(square bool) sides {
	switch {
	case s.number == 0:
		return s
	case square:
		return sides{Height: s.number, Width: s.number}
	}
	return sides{Shortest: s.number}
}

// fit adds the settings for resizing and cropping. It returns false if Convoy has none with the
// same result.
func (p preprocessor) fit(c *Config, convNext bool) bool {
	filter := ""
	if p.Resample != nil {
		filter = cmp.Or(pillowFilters[*p.Resample], strconv.Itoa(*p.Resample))
	}
	size, crop := p.Size.spelled(p.Square), p.CropSize.spelled(true)
	centre := func(side int, fit string, share float64) {
		c.fit(side, side, fit, share, filter)
		c.Input = append(c.Input, "input.crop_rounding="+job.RoundDown)
	}
	// The share is rounded down, so that crop ÷ share rounds down to side.
	shareOf := func(side int) float64 { return float64(crop.Height*1e5/side) / 1e5 }
	switch side := size.Shortest; {
	case !p.Resizes || size == sides{}:
		return !p.Crops
	case size.Longest != 0:
		return false
	case size.Height > 0 && (!p.Crops || crop == size):
		c.fit(size.Height, size.Width, job.FitSquash, 0, filter)
	case convNext && p.Crops && crop != sides{Height: side, Width: side}:
		return false
	case convNext && side >= convNextWarps:
		c.fit(side, side, job.FitSquash, 0, filter)
	case convNext && side > 0:
		centre(side, job.FitCrop, p.CropPct)
	case !p.Crops || crop.Height <= 0 || crop.Height != crop.Width:
		return false
	case side > 0:
		centre(crop.Height, job.FitCrop, shareOf(side))
	case size.Height > 0 && size.Height == size.Width:
		centre(crop.Height, job.FitSquash, shareOf(size.Height))
	default:
		return false
	}
	return true
}

func (p preprocessor) normalize(c *Config) {
	white := 255.0 // what the preprocessor makes of it, before it normalises
	if p.Rescales {
		white *= p.Factor
	}
	if !p.Normalizes {
		p.Mean, p.Std = []float64{0}, []float64{1}
	}
	for _, values := range [][]float64{p.Mean, p.Std} {
		for i := range values {
			values[i] /= white
		}
	}
	c.normalize(p.Mean, p.Std)
}

package hub

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"convoy/internal/formats/classnames"
	"convoy/internal/lists"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/models/zoo"
)

// maxSmall is the largest size of a file that describes a model. The names of 21,000 classes
// take 2 MB.
const maxSmall = 16 << 20 // bytes

// Config holds the architecture and preprocessing that a model's files specify.
type Config struct {
	Architecture string   // in the publisher's words; "" if there is no config.json of timm or Transformers
	Model        string   // the same network in Convoy; "" if there is none
	Input        []string // settings of a job file, such as "input.resize=224"; only what the files state
	licence      string
}

// Architectures lists the networks whose published weights can be used, by timm's names.
func Architectures() (names []string) {
	for _, m := range zoo.All {
		if m.Names.Timm != "" {
			names = append(names, m.Names.Timm)
		}
	}
	return names
}

// Config reads config.json, and preprocessor_config.json if the model is of Transformers.
func (m *Model) Config(ctx context.Context) (c Config, err error) {
	var head struct {
		Architecture any `json:"architecture"`
		ModelType    any `json:"model_type"`
	}
	if err := m.decode(ctx, configFile, &head); err != nil {
		return c, err
	}
	switch {
	case isText(head.Architecture):
		c, err = m.timm(ctx)
	case isText(head.ModelType):
		c, err = m.transformers(ctx, fmt.Sprint(head.ModelType))
	default:
		return c, nil
	}
	for _, known := range zoo.All {
		if c.Architecture == known.Names.Timm || c.Architecture == known.Names.Transformers {
			c.Model = known.Name
		}
	}
	c.Architecture = clip(c.Architecture)
	return c, err
}

// Classes returns the names that config.json gives that many classes. The error wraps
// classnames.ErrNone if it has none.
func (m *Model) Classes(ctx context.Context, n int) (l classnames.List, err error) {
	text, err := m.read(ctx, configFile)
	if err == nil && text == nil {
		err = classnames.ErrNone
	}
	if err == nil {
		l, err = classnames.Read(bytes.NewReader(text), n)
	}
	if err != nil {
		return l, fmt.Errorf("the names in %s of %s are not used: %w", configFile, m.Name, err)
	}
	return l, nil
}

func isText(v any) bool {
	text, _ := v.(string)
	return text != ""
}

// clip makes a publisher's text fit for a message.
func clip(text string) string {
	if runes := []rune(text); len(runes) > 160 {
		text = string(runes[:160]) + "…"
	}
	return printable.Text(text)
}

// read returns the text of a small file, nil if there is none.
func (m *Model) read(ctx context.Context, name string) (_ []byte, err error) {
	path, err := m.files.small(ctx, name)
	if errors.Is(err, errAbsent) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	text, err := io.ReadAll(io.LimitReader(transform.NewReader(f, unicode.BOMOverride(transform.Nop)), maxSmall+1))
	if len(text) > maxSmall {
		return nil, fmt.Errorf("%s of %s has more than %d MiB, so it does not describe a model: remove it", name, m.Name, maxSmall>>20)
	}
	return text, err
}

// decode reads a JSON file. It leaves to as it is if there is none.
func (m *Model) decode(ctx context.Context, name string, to any) error {
	text, err := m.read(ctx, name)
	if text == nil || err != nil {
		return err
	}
	err = json.Unmarshal(text, to)
	if wrong, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		err = fmt.Errorf("%s is an unexpected %s", cmp.Or(wrong.Field, "its content"), clip(wrong.Value))
	}
	if err != nil {
		return fmt.Errorf("%s of %s cannot be read (%w): correct it, or download it again", name, m.Name, err)
	}
	return nil
}

// timmInput is timm's pretrained_cfg.
type timmInput struct {
	Size          []int     `json:"input_size"` // channels, height, width
	Interpolation string    `json:"interpolation"`
	CropPct       float64   `json:"crop_pct"`
	CropMode      string    `json:"crop_mode"`
	Mean          []float64 `json:"mean"`
	Std           []float64 `json:"std"`
	Licence       string    `json:"license"`
}

// harmlessArguments are those of timm's model_args that leave the network as Convoy has it, or
// whose effect shows in the shapes of the weights.
var harmlessArguments = []string{"num_classes", "in_chans", "img_size", "drop_rate", "drop_path_rate", "drop_block_rate", "zero_init_last"}

func (m *Model) timm(ctx context.Context) (c Config, err error) {
	var file struct {
		Architecture string         `json:"architecture"`
		Pool         string         `json:"global_pool"`
		Arguments    map[string]any `json:"model_args"`
		Input        *timmInput     `json:"pretrained_cfg"`
	}
	if err := m.decode(ctx, configFile, &file); err != nil {
		return c, err
	}
	if file.Input == nil { // older files have its keys at the top
		file.Input = &timmInput{}
		if err := m.decode(ctx, configFile, file.Input); err != nil {
			return c, err
		}
	}
	in := file.Input
	name, _, _ := strings.Cut(file.Architecture, ".") // without the tag of the weights
	c.Architecture, c.licence = cmp.Or(name, file.Architecture), in.Licence
	if pool := cmp.Or(file.Pool, "avg"); pool != "avg" {
		c.Architecture += " global_pool=" + pool
	}
	for _, key := range slices.Sorted(maps.Keys(file.Arguments)) {
		if value := file.Arguments[key]; !slices.Contains(harmlessArguments, key) && (key != "global_pool" || value != "avg") {
			c.Architecture += fmt.Sprintf(" %s=%v", key, value)
		}
	}
	if len(in.Size) == 3 {
		mode := cmp.Or(in.CropMode, "center") // timm had no other before it had the key
		fit := cmp.Or(map[string]string{"center": job.FitCrop, "border": job.FitPad}[mode], mode)
		c.fit(in.Size[1], in.Size[2], fit, in.CropPct, in.Interpolation)
	}
	c.normalize(in.Mean, in.Std)
	return c, nil
}

// transformers reads the files of a model of Transformers. A key that is missing has the value
// that Transformers gives it.
func (m *Model) transformers(ctx context.Context, kind string) (c Config, err error) {
	c.Architecture = "Transformers' " + kind
	if kind != "resnet" {
		return c, nil
	}
	net := struct {
		Block        string `json:"layer_type"`
		Depths       []int  `json:"depths"`
		Widths       []int  `json:"hidden_sizes"`
		Stem         int    `json:"embedding_size"`
		Activation   string `json:"hidden_act"`
		HalvesFirst  bool   `json:"downsample_in_first_stage"`
		HalvesBefore bool   `json:"downsample_in_bottleneck"`
	}{"bottleneck", []int{3, 4, 6, 3}, []int{256, 512, 1024, 2048}, 64, "relu", false, false}
	if err := m.decode(ctx, configFile, &net); err != nil {
		return c, err
	}
	c.Architecture = fmt.Sprintf("resnet %s %v %v", net.Block, net.Depths, net.Widths)
	if net.Stem != 64 || net.Activation != "relu" || net.HalvesFirst || net.HalvesBefore {
		c.Architecture += fmt.Sprintf(" embedding_size=%d hidden_act=%s downsample_in_first_stage=%t downsample_in_bottleneck=%t", net.Stem, net.Activation, net.HalvesFirst, net.HalvesBefore)
	}
	p := preprocessor{Resizes: true, Rescales: true, Normalizes: true, Factor: 1.0 / 255}
	if err := m.decode(ctx, preprocessorFile, &p); err != nil {
		return c, err
	}
	p.describe(&c)
	return c, nil
}

// preprocessor is Transformers' preprocessor_config.json.
type preprocessor struct {
	Kind       string    `json:"image_processor_type"`
	OldKind    string    `json:"feature_extractor_type"`
	Resizes    bool      `json:"do_resize"`
	Size       sides     `json:"size"`
	Resample   *int      `json:"resample"` // Pillow's number of the filter
	CropPct    float64   `json:"crop_pct"`
	Crops      bool      `json:"do_center_crop"`
	CropSize   sides     `json:"crop_size"`
	Rescales   bool      `json:"do_rescale"`
	Factor     float64   `json:"rescale_factor"`
	Normalizes bool      `json:"do_normalize"`
	Mean       []float64 `json:"image_mean"`
	Std        []float64 `json:"image_std"`
}

// sides is a size of Transformers. What one number means depends on the preprocessor.
type sides struct {
	Height   int `json:"height"`
	Width    int `json:"width"`
	Shortest int `json:"shortest_edge"`
	number   int
}

func (s *sides) UnmarshalJSON(text []byte) error {
	if !bytes.HasPrefix(text, []byte("{")) {
		return json.Unmarshal(text, &s.number)
	}
	type fields sides
	return json.Unmarshal(text, (*fields)(s))
}

// convNextWarps is the size from which ConvNeXt's preprocessor, which ResNets use, squashes.
const convNextWarps = 384

var pillowFilters = map[int]string{0: "nearest", 1: "lanczos", 2: job.FilterBilinear, 3: job.FilterBicubic, 4: "box", 5: "hamming"}

func (p preprocessor) describe(c *Config) {
	filter := ""
	if p.Resample != nil {
		filter = cmp.Or(pillowFilters[*p.Resample], strconv.Itoa(*p.Resample))
	}
	convNext := strings.HasPrefix(cmp.Or(p.Kind, p.OldKind), "ConvNext")
	side, crop := cmp.Or(p.Size.Shortest, p.Size.number), cmp.Or(p.CropSize.Height, p.CropSize.number)
	switch square := p.CropSize.Height == p.CropSize.Width; {
	case !p.Resizes:
	case convNext && side >= convNextWarps:
		c.fit(side, side, job.FitSquash, 0, filter)
	case convNext && side > 0:
		c.fit(side, side, job.FitCrop, cmp.Or(p.CropPct, 0.875), filter)
	case p.Size.Height > 0 && !p.Crops:
		c.fit(p.Size.Height, p.Size.Width, job.FitSquash, 0, filter)
	case p.Size.Shortest > 0 && p.Crops && square: // rounded down, so that crop ÷ share rounds down to side
		c.fit(crop, crop, job.FitCrop, float64(crop*1e5/side)/1e5, filter)
	}
	if slices.Contains(c.Input, "input.fit="+job.FitCrop) {
		c.Input = append(c.Input, "input.crop_rounding="+job.RoundDown)
	}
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

// fit adds the settings that bring a photo to the network's size. A zero value is not stated.
func (c *Config) fit(height, width int, fit string, cropPct float64, filter string) {
	size := strconv.Itoa(height)
	if width != height {
		size += "x" + strconv.Itoa(width)
	}
	c.Input = append(c.Input, "input.resize="+size, "input.fit="+fit)
	if cropPct != 0 {
		c.Input = append(c.Input, "input.crop_pct="+number(cropPct))
	}
	if filter != "" {
		c.Input = append(c.Input, "input.filter="+filter)
	}
}

func (c *Config) normalize(mean, std []float64) {
	switch m, s := numbers(mean), numbers(std); {
	case len(mean) == 0 || len(std) == 0:
	case m == "[0.485, 0.456, 0.406]" && s == "[0.229, 0.224, 0.225]":
		c.Input = append(c.Input, "input.normalize="+job.NormalizeImageNet)
	default:
		c.Input = append(c.Input, "input.normalize="+job.NormalizeCustom, "input.mean="+m, "input.std="+s)
	}
}

func number(v float64) string { return strconv.FormatFloat(float64(float32(v)), 'f', -1, 32) }

func numbers(values []float64) string {
	return "[" + strings.Join(lists.Map(values, number), ", ") + "]"
}

// Licence returns the licence of the weights as their model card or c states it, "" if neither does.
func (m *Model) Licence(ctx context.Context, c Config) (string, error) {
	if m.licence != "" {
		return m.licence, nil
	}
	card, err := m.read(ctx, cardFile)
	if licence := cmp.Or(licenceIn(string(card)), c.licence); licence != "" {
		return clip(licence), nil
	}
	return "", err
}

// licenceIn reads the header of a model card. It parses only the lines of the licence, so that
// nothing else in the header matters.
func licenceIn(card string) string {
	rest, ok := strings.CutPrefix(strings.ReplaceAll(strings.TrimSpace(card), "\r\n", "\n"), "---")
	header, _, closed := strings.Cut(rest, "\n---")
	if !ok || !closed {
		return ""
	}
	values := func(key string) (list []string) {
		_, rest, _ := strings.Cut(header, "\n"+key+":")
		for i, line := range strings.Split(rest, "\n") {
			item, listed := strings.CutPrefix(strings.TrimSpace(line), "- ")
			if i > 0 && !listed {
				break
			}
			for name := range strings.SplitSeq(item, ",") {
				name, _, _ = strings.Cut(name, " #")
				if name = strings.Trim(name, `[]"' `); name != "" {
					list = append(list, name)
				}
			}
		}
		return list
	}
	return cmp.Or(strings.Join(values("license_name"), ", "), strings.Join(values("license"), ", "))
}

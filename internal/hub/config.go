package hub

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"convoy/internal/formats/classnames"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/text/printable"
	"convoy/internal/zoo"
	"convoy/job"
)

// maxSmall is the largest size of a file that describes a model. The names of 21,000 classes
// take 2 MB.
const maxSmall = 16 << 20 // bytes

// Config holds the architecture and preprocessing that a model's files specify.
type Config struct {
	Architecture string                 // in the publisher's words; "" if there is no config.json of timm or Transformers
	Model        string                 // the same network in Convoy; "" if there is none
	Input        []string               // settings of a job file, such as "input.resize=224"
	Border       bool                   // the bars of input.fit=pad have the mean colour
	Timm         bool                   // the config.json is timm's
	Converted    *jobfacts.ModuleConfig // nil unless the Python package has written the files
	Kind         target.Kind            // by problem_type
	Scales       []target.Scale         // of a regression model that Convoy exported
	Thresholds   []float32              // of a multi-label model that Convoy exported, as logits
	Decision     *Decision              // nil unless Convoy exported a model with a positive class

	// OtherInput and OtherOutput are the settings for images and for scores that Convoy cannot obey.
	// Those for the network are part of Architecture.
	OtherInput, OtherOutput []string
	Unknown                 []string // keys that the table of settings lacks

	licence string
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
	if known := m.pinned; m.isPinned() {
		return Config{Architecture: cmp.Or(known.Names.Timm, known.Names.Transformers), Model: known.Name, Input: known.Pretrained.InputSettings()}, nil
	}
	var all map[string]any
	if err := m.decode(ctx, configFile, &all); err != nil {
		return c, err
	}
	c.Kind = kindOf(all)
	if all[scalesKey] != nil && !c.Kind.Has(target.Classes) {
		if c.Scales, err = m.scales(ctx); err != nil {
			return c, err
		}
		delete(all, problemKey) // it is obeyed, unlike another program's regression, whose units are unknown
	}
	switch {
	case all[jobfacts.ModuleKey] != nil:
		return m.converted(ctx, all)
	case textOf(all["architecture"]) != "":
		c.Timm = true
		err = m.timm(ctx, &c, all)
	case textOf(all["model_type"]) != "":
		err = m.transformers(ctx, &c, all)
	default:
		return c, nil
	}
	for _, known := range zoo.All {
		if c.Architecture == known.Names.Timm || c.Architecture == known.Names.Transformers {
			c.Model = known.Name
		}
	}
	c.Architecture = clip(c.Architecture)
	if err == nil && all[decisionKey] != nil {
		c.Decision, err = m.decision(ctx)
	}
	if err == nil && all[thresholdsKey] != nil {
		c.Thresholds, err = m.thresholds(all[thresholdsKey])
	}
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

func textOf(v any) string {
	text, _ := v.(string)
	return text
}

// clip makes a publisher's text fit for a message.
func clip(text string) string {
	if runes := []rune(text); len(runes) > 160 {
		text = string(runes[:160]) + "…"
	}
	return printable.Text(text)
}

// read returns the text of a small file, nil if there is none. Pinned weights have none.
func (m *Model) read(ctx context.Context, name string) (_ []byte, err error) {
	if m.isPinned() {
		return nil, nil
	}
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
	Size          []int      `json:"input_size"` // channels, height, width
	Interpolation string     `json:"interpolation"`
	CropPct       float64    `json:"crop_pct"`
	CropMode      string     `json:"crop_mode"`
	Mean          perChannel `json:"mean"`
	Std           perChannel `json:"std"`
	Licence       string     `json:"license,omitempty"`
}

// timm reads a config.json of timm, whose settings are all. A missing crop or filter is timm's default.
func (m *Model) timm(ctx context.Context, c *Config, all map[string]any) error {
	in := timmInput{Interpolation: job.FilterBicubic, CropPct: 0.875}
	file := struct {
		Architecture string         `json:"architecture"`
		Arguments    map[string]any `json:"model_args"`
		Input        *timmInput     `json:"pretrained_cfg"`
	}{Input: &in}
	if err := m.decode(ctx, configFile, &file); err != nil {
		return err
	}
	inner, nested := all["pretrained_cfg"].(map[string]any)
	if !nested { // older files have its keys at the top
		if err := m.decode(ctx, configFile, &in); err != nil {
			return err
		}
	}
	name, _, _ := strings.Cut(file.Architecture, ".") // without the tag of the weights
	c.Architecture, c.licence = cmp.Or(name, file.Architecture), in.Licence
	c.account(inTimm, all)
	c.account(inTimm, inner)
	c.account(inArguments, file.Arguments)
	c.Border, c.Kind = in.CropMode == "border", cmp.Or(c.Kind, kindOf(inner))
	if len(in.Size) == 3 {
		fit := cmp.Or(map[string]string{"squash": job.FitSquash, "border": job.FitPad}[in.CropMode], job.FitCrop)
		c.fit(in.Size[1], in.Size[2], fit, in.CropPct, in.Interpolation)
	}
	c.normalize(in.Mean, in.Std)
	return nil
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

// perChannel is a mean or a standard deviation for each channel.
type perChannel []float64

// UnmarshalJSONFrom takes one number for all channels. It refuses a null among the numbers, which
// would count as 0.
func (v *perChannel) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if d.PeekKind() == jsontext.KindNumber {
		*v = perChannel{0}
		return jsonv2.UnmarshalDecode(d, &(*v)[0])
	}
	var given []*float64
	if err := jsonv2.UnmarshalDecode(d, &given); err != nil {
		return err
	}
	if slices.Contains(given, nil) {
		field := strings.Join(slices.Collect(d.StackPointer().Tokens()), ".")
		return &json.UnmarshalTypeError{Field: field, Value: "null", Type: reflect.TypeFor[float64]()}
	}
	*v = lists.Map(given, func(number *float64) float64 { return *number })
	return nil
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
	card, err := m.read(ctx, cardFile)
	if licence := cmp.Or(m.pinned.Pretrained.Licence, licenceIn(string(card)), c.licence); licence != "" {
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

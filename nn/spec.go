package nn

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"

	"convoy/internal/lists"
)

// layerSchemas lists the types of layers that a job file can use, in the order
// in which error messages and docs name them. Add the schema of each new type
// of layer here.
var layerSchemas = []layerSchema{
	convSchema, linearSchema, maxPoolSchema, avgPoolSchema, globalAvgPoolSchema, lrnSchema, inceptionSchema, dropoutSchema,
	flattenSchema, reluSchema, sigmoidSchema, tanhSchema, scaledTanhSchema, subsampleSchema,
	batchNormSchema, groupNormSchema, geluSchema, siluSchema, leakyReLUSchema, relu6Schema, multiplySchema,
	blockSchema, residualSchema, widenSchema, denseBlockSchema, whitenSchema,
	hardSwishSchema, hardSigmoidSchema, squeezeExciteSchema, stochasticDepthSchema,
	layerNormSchema, layerScaleSchema, attentionSchema, positionEmbeddingSchema, tokenPoolSchema,
	standardizedLinearSchema,
	concatSchema, sliceSchema, channelShuffleSchema, gateSchema, channelDropoutSchema, unflattenSchema, offsetSchema,
	adaptiveAvgPoolSchema, adaptiveMaxPoolSchema, padSchema,
}

// A Spec describes a layer in the terms of a job file: a layer type, and a list
// of named attributes that can be read and set.
type Spec struct {
	Type string
	// Name is the layer's explicit name (see Named). It is empty if the layer
	// is identified by its position.
	Name string
	// Meaning is a one-line description of the layer type, for documentation.
	Meaning string
	// Attributes are the layer's settings, in the order in which they are
	// written to a job file.
	Attributes []Attribute
	buildLayer func() Layer
}

// Layer returns the layer that the Spec describes, with the current values of
// its attributes.
func (s *Spec) Layer() Layer {
	if s.Name != "" {
		return Named{s.Name, s.buildLayer()}
	}
	return s.buildLayer()
}

// An Attribute is one named setting of a layer in a job file, such as a
// convolution's stride, with its default and its validation.
type Attribute struct {
	Name string
	// Meaning is a one-line description of the attribute, for documentation.
	Meaning string
	// Value points to the layer's field that stores the attribute. It is an
	// *int, a *float32, a *bool, an *Off or a *Chain, or it implements both
	// encoding.TextUnmarshaler and encoding.TextMarshaler.
	Value any
	// Want describes the attribute's valid values in words, such as "true or
	// false".
	Want string
	// Default sets the attribute to its default value, for a job file that
	// omits the attribute. Call it after all attributes in the job file are
	// set. Default is nil if the attribute is required.
	Default func()
	// DefaultFrom names another attribute whose value is this attribute's
	// default, as a pooling's stride defaults to its kernel size. It is empty
	// if there is none.
	DefaultFrom string
	// Check returns an error if the attribute's value is out of range. The
	// error text is meant to follow the attribute's name, as in "0: want 1 to
	// 4096".
	Check func() error
	// HW points to the attribute's separate height and width. It is nil unless
	// the attribute accepts [height, width] as well as a single number. If HW
	// is set, Value is an *int, and the methods Sides and SetSides access both
	// forms.
	HW *Sides
	// Implied is the attribute's default, in job-file syntax, if the attribute
	// is omitted from stored jobs and written job files while it has that
	// default. A zero Value stands for that default. Implied is empty for all
	// other attributes.
	Implied string
}

// IsZero reports whether the attribute has its zero value: 0, false or nil.
func (a Attribute) IsZero() bool {
	return reflect.ValueOf(a.Value).Elem().IsZero() && (a.HW == nil || *a.HW == Sides{})
}

// Types returns the names of all layer types that a job file can use.
func Types() []string {
	return lists.Map(layerSchemas, func(f layerSchema) string { return f.typeName })
}

// NewSpec returns a Spec for the named layer type, with all attributes at their
// zero values. It returns nil if the type is unknown.
func NewSpec(typeName string) *Spec {
	for _, f := range layerSchemas {
		if f.typeName == typeName {
			return f.specOf(nil)
		}
	}
	return nil
}

// SpecOf returns the job-file description of a layer. It returns nil if job
// files do not support the layer's type, or have no attribute for a setting
// that the layer uses.
func SpecOf(l Layer) *Spec {
	named, ok := l.(Named)
	if !ok {
		named.Layer = l
	}
	for _, f := range layerSchemas {
		given := f.specOf(named.Layer)
		if given == nil {
			continue
		}
		s := f.specOf(nil)
		s.Name = named.Name
		for i, a := range s.Attributes {
			reflect.ValueOf(a.Value).Elem().Set(reflect.ValueOf(given.Attributes[i].Value).Elem())
			if a.HW != nil {
				*a.HW = *given.Attributes[i].HW
			}
		}
		if reflect.DeepEqual(s.Layer(), l) {
			return s
		}
	}
	return nil
}

// A layerSchema defines the name and the attributes of one layer type in job
// files.
type layerSchema struct {
	typeName string
	// specOf returns the Spec of layer l, or nil if l is not of this schema's
	// type. If l is nil, it returns a Spec whose attributes all have their zero
	// values.
	specOf func(l Layer) *Spec

	// exampleLayer is a sample layer of this type. The gradient test runs it on
	// an input of shape exampleInShape.
	exampleLayer   Layer
	exampleInShape Shape
}

// newLayerSchema returns the job-file schema for layers of type L. The gradient
// test runs the example layer on an input of shape in.
func newLayerSchema[L Layer](example L, in Shape, meaning string, attributes ...attributeSchema[L]) layerSchema {
	of := func(l Layer) *Spec {
		given, ok := l.(L)
		if !ok && l != nil {
			return nil
		}
		v := new(given)
		s := &Spec{Type: example.typeName(), Meaning: meaning, buildLayer: func() Layer { return *v }}
		s.Attributes = lists.Map(attributes, func(a attributeSchema[L]) Attribute { return a.bindToLayer(v) })
		return s
	}
	return layerSchema{typeName: example.typeName(), specOf: of, exampleLayer: example, exampleInShape: in}
}

// An attributeSchema defines one job-file attribute for all layers of type L:
// its name, field, validation and default. bindToLayer turns it into the
// Attribute of one layer.
type attributeSchema[L Layer] struct {
	name, validValuesText, description, defaultFromAttribute string
	fieldPointer                                             func(*L) any
	validate                                                 func(*L) error
	// setDefault sets the attribute to its default in a layer. It is nil if the
	// attribute is required.
	setDefault              func(*L)
	heightWidthFieldPointer func(*L) *Sides
	omittedDefaultText      string
}

func (a attributeSchema[L]) bindToLayer(l *L) Attribute {
	b := Attribute{Name: a.name, Meaning: a.description, Want: a.validValuesText, DefaultFrom: a.defaultFromAttribute, Implied: a.omittedDefaultText, Value: a.fieldPointer(l), Check: func() error { return a.validate(l) }}
	if a.heightWidthFieldPointer != nil {
		b.HW = a.heightWidthFieldPointer(l)
	}
	if a.setDefault != nil {
		b.Default = func() { a.setDefault(l) }
	}
	return b
}

// withDefault returns a copy of the attribute that is optional in job files.
// setDefault sets the value if a job file omits the attribute.
func (a attributeSchema[L]) withDefault(setDefault func(*L)) attributeSchema[L] {
	a.setDefault = setDefault
	return a
}

// withZeroDefault returns a copy of the attribute that is optional in job
// files, and defaults to its zero value.
func (a attributeSchema[L]) withZeroDefault() attributeSchema[L] { return a.withDefault(func(*L) {}) }

// withDefaultOmittedOnWrite returns a copy of the attribute that is optional, and is
// never written out while it has the default value text. So an attribute can be
// added to a released layer type without changing existing job files or stored
// jobs.
func (a attributeSchema[L]) withDefaultOmittedOnWrite(text string) attributeSchema[L] {
	given := a
	a.omittedDefaultText = text
	a.validate = func(l *L) error {
		if given.bindToLayer(l).IsZero() {
			return nil
		}
		return given.validate(l)
	}
	return a.withZeroDefault()
}

// These constants are upper limits for the attributes of layers. Job
// definitions arrive over the network, and within these limits no size
// overflows an int. Each layer's buildOp checks the resulting shapes.
const (
	maxChannels = 1 << 16
	// maxKernelStrideOrPadSize limits a layer's kernel size, stride, padding and dilation,
	// in pixels.
	maxKernelStrideOrPadSize = 1 << 12
)

// intAttribute defines an integer attribute of a layer, whose valid values
// range from low to high inclusive.
func intAttribute[L Layer](name string, low, high int, field func(*L) *int, meaning string) attributeSchema[L] {
	want := fmt.Sprintf("whole number from %d to %d", low, high)
	return attributeSchema[L]{name: name, validValuesText: want, description: meaning, fieldPointer: func(l *L) any { return field(l) }, validate: func(l *L) error {
		if v := *field(l); v < low || v > high {
			return fmt.Errorf("%d: want %d to %d", v, low, high)
		}
		return nil
	}}
}

// channelCountAttribute defines a layer attribute that counts channels, from 1 to
// maxChannels.
func channelCountAttribute[L Layer](name string, field func(*L) *int, meaning string) attributeSchema[L] {
	return intAttribute(name, 1, maxChannels, field, meaning)
}

// floatAttribute defines a floating-point attribute of a layer. Its value must
// be finite and satisfy isValid. want describes the valid values in words, for
// error messages.
func floatAttribute[L Layer](name, want string, isValid func(float32) bool, field func(*L) *float32, meaning string) attributeSchema[L] {
	return attributeSchema[L]{name: name, validValuesText: "number, " + want, description: meaning, fieldPointer: func(l *L) any { return field(l) }, validate: func(l *L) error {
		if v := *field(l); !isValid(v) || math.IsInf(float64(v), 0) || math.IsNaN(float64(v)) {
			return fmt.Errorf("%v: want a finite number %s", v, want)
		}
		return nil
	}}
}

// boolAttribute defines an optional boolean attribute of a layer. It defaults
// to false if the field is a bool, and to true if the field is an Off.
func boolAttribute[L Layer, V bool | Off](name string, field func(*L) *V, meaning string) attributeSchema[L] {
	return uncheckedAttribute(name, "true or false", field, meaning).withZeroDefault()
}

// Off stores a boolean layer attribute that defaults to true, in negated form:
// `bias: false` in a job file is Off(true). Its JSON encoding is the
// attribute's value, not the negation.
type Off bool

// MarshalJSON encodes the negation of o, so an attribute that is switched off
// is written as false.
func (o Off) MarshalJSON() ([]byte, error) { return json.Marshal(!bool(o)) }

// UnmarshalJSON decodes a JSON boolean and stores its negation in o.
func (o *Off) UnmarshalJSON(text []byte) error {
	on := true
	err := json.Unmarshal(text, &on)
	*o = Off(!on)
	return err
}

// nestedLayersAttribute defines an attribute whose value is a list of nested layers.
// It validates nothing, because each nested layer's own attributes are
// validated.
func nestedLayersAttribute[L Layer](name string, field func(*L) *Chain, meaning string) attributeSchema[L] {
	return uncheckedAttribute(name, "list of layers", field, meaning)
}

// uncheckedAttribute defines a layer attribute that needs no validation,
// because every value of its Go type is valid.
func uncheckedAttribute[L Layer, V any](name, want string, field func(*L) *V, meaning string) attributeSchema[L] {
	return attributeSchema[L]{name: name, validValuesText: want, description: meaning, fieldPointer: func(l *L) any { return field(l) }, validate: func(*L) error { return nil }}
}

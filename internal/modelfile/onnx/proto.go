package onnx

import (
	"encoding/binary"
	"errors"
	"math"
)

// message is an encoded message of onnx.proto. Its methods append a field. Programs that only
// predict link this package, so it does without a library for protobuf.
type message []byte

// The wire types of protobuf.
const (
	varintWire  = 0
	fixed64Wire = 1
	bytesWire   = 2
	fixed32Wire = 5
)

func (m message) tag(field, wire int) message { return binary.AppendUvarint(m, uint64(field<<3|wire)) }

func (m message) int(field int, values ...int) message {
	for _, v := range values {
		m = binary.AppendUvarint(m.tag(field, varintWire), uint64(v))
	}
	return m
}

func (m message) text(field int, values ...string) message {
	for _, v := range values {
		m = m.bytes(field, message(v))
	}
	return m
}

func (m message) bytes(field int, values ...message) message {
	for _, v := range values {
		m = append(binary.AppendUvarint(m.tag(field, bytesWire), uint64(len(v))), v...)
	}
	return m
}

var errMalformed = errors.New("the ONNX file is incomplete or damaged: copy or export it again")

// each calls see with the number and the content of each field, until it fails. The content of an
// integer is its varint.
func (m message) each(see func(field int, content message) error) error {
	for len(m) > 0 {
		tag, n := binary.Uvarint(m)
		if n <= 0 || tag > math.MaxInt32 {
			return errMalformed
		}
		m = m[n:]
		length, n := binary.Uvarint(m)
		switch wire := tag & 7; {
		case wire == fixed64Wire:
			length = 8
		case wire == fixed32Wire:
			length = 4
		case wire == varintWire && n > 0:
			length = uint64(n)
		case wire == bytesWire && n > 0:
			m = m[n:]
		default:
			return errMalformed
		}
		if length > uint64(len(m)) {
			return errMalformed
		}
		if err := see(int(tag>>3), m[:length]); err != nil {
			return err
		}
		m = m[length:]
	}
	return nil
}

// pick sets the fields of a message that to names.
func (m message) pick(to map[int]*message) error {
	return m.each(func(field int, content message) error {
		if p := to[field]; p != nil {
			*p = content
		}
		return nil
	})
}

// Fields of ModelProto, of its metadata's entries, and of TensorProto.
const (
	modelProducer = 2
	modelGraph    = 7
	modelMetadata = 14

	entryKey   = 1
	entryValue = 2

	tensorType = 2
	tensorName = 8
	tensorData = 9
)

const producer = "convoy"

// Fields of GraphProto.
const (
	graphNode        = 1
	graphName        = 2
	graphInitializer = 5
	graphInput       = 11
	graphOutput      = 12
)

// Values of TensorProto.DataType.
const (
	float32Type = 1
	uint8Type   = 2
	int8Type    = 3
	int64Type   = 7
	boolType    = 9
	float64Type = 11
)

func modelProto(graph message, metadata []message) message {
	const version, opsetImport, opsetVersion = 1, 8, 2
	return message{}.int(version, irVersion).text(modelProducer, producer).bytes(opsetImport, message{}.int(opsetVersion, opset)).
		bytes(modelMetadata, metadata...).bytes(modelGraph, graph)
}

func entryProto(key, value string) message {
	return message{}.text(entryKey, key).text(entryValue, value)
}

// Fields of NodeProto.
const nodeInput, nodeOutput, nodeName, nodeOp, nodeAttribute = 1, 2, 3, 4, 5

func nodeProto(op, out string, in []string, attributes []message) message {
	return message{}.text(nodeInput, in...).text(nodeOutput, out).text(nodeName, out).text(nodeOp, op).bytes(nodeAttribute, attributes...)
}

func tensorProto(name string, elements int, shape []int, content []byte) message {
	const dims = 1
	return message{}.int(dims, shape...).int(tensorType, elements).text(tensorName, name).bytes(tensorData, content)
}

// valueProto is the ValueInfoProto of a tensor. Its sides come from fixed and free.
func valueProto(name string, elements int, sides ...message) message {
	const nameField, typeField, ofTensor, elemType, shapeField, dim = 1, 2, 1, 1, 2, 1
	tensor := message{}.int(elemType, elements).bytes(shapeField, message{}.bytes(dim, sides...))
	return message{}.text(nameField, name).bytes(typeField, message{}.bytes(ofTensor, tensor))
}

// Fields of TensorShapeProto.Dimension.
const dimValue, dimParam = 1, 2

func fixed(side int) message   { return message{}.int(dimValue, side) }
func free(name string) message { return message{}.text(dimParam, name) }

// attributeProto begins an attribute. Its value is in the field whose number is its type plus 1.
func attributeProto(name string, field int) message {
	const nameField, typeField = 1, 20
	return message{}.text(nameField, name).int(typeField, field-1)
}

func number(name string, v float32) message {
	const f = 2
	return binary.LittleEndian.AppendUint32(attributeProto(name, f).tag(f, fixed32Wire), math.Float32bits(v))
}

func integer(name string, v int) message {
	const i = 3
	return attributeProto(name, i).int(i, v)
}

func integers(name string, v ...int) message {
	const ints = 8
	return attributeProto(name, ints).int(ints, v...)
}

func subgraph(name string, body message) message {
	const g = 6
	return attributeProto(name, g).bytes(g, body)
}

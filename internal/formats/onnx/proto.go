package onnx

import (
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// message is an encoded message of onnx.proto. Its methods append a field.
type message []byte

func (m message) int(field protowire.Number, values ...int) message {
	for _, v := range values {
		m = protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), uint64(v))
	}
	return m
}

func (m message) text(field protowire.Number, values ...string) message {
	for _, v := range values {
		m = m.bytes(field, message(v))
	}
	return m
}

func (m message) bytes(field protowire.Number, values ...message) message {
	for _, v := range values {
		m = protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), v)
	}
	return m
}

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
	int64Type   = 7
)

func modelProto(graph message, metadata []message) message {
	const version, producer, graphField, opsetImport, metadataProps, opsetVersion = 1, 2, 7, 8, 14, 2
	return message{}.int(version, irVersion).text(producer, "convoy").bytes(opsetImport, message{}.int(opsetVersion, opset)).
		bytes(metadataProps, metadata...).bytes(graphField, graph)
}

func entryProto(key, value string) message { return message{}.text(1, key).text(2, value) }

func nodeProto(op, out string, in []string, attributes []message) message {
	const input, output, name, opType, attribute = 1, 2, 3, 4, 5
	return message{}.text(input, in...).text(output, out).text(name, out).text(opType, op).bytes(attribute, attributes...)
}

func tensorProto(name string, elements int, shape []int, content []byte) message {
	const dims, dataType, nameField, rawData = 1, 2, 8, 9
	return message{}.int(dims, shape...).int(dataType, elements).text(nameField, name).bytes(rawData, content)
}

// batchProto is the ValueInfoProto of any number of examples.
func batchProto(name string, sides ...int) message {
	const nameField, typeField, tensorType, elemType, shapeField, dim, dimValue, dimParam = 1, 2, 1, 1, 2, 1, 1, 2
	shape := message{}.bytes(dim, message{}.text(dimParam, "batch"))
	for _, side := range sides {
		shape = shape.bytes(dim, message{}.int(dimValue, side))
	}
	tensor := message{}.int(elemType, float32Type).bytes(shapeField, shape)
	return message{}.text(nameField, name).bytes(typeField, message{}.bytes(tensorType, tensor))
}

// attributeProto begins an attribute. Its value is in the field whose number is its type plus 1.
func attributeProto(name string, field int) message {
	const nameField, typeField = 1, 20
	return message{}.text(nameField, name).int(typeField, field-1)
}

func number(name string, v float32) message {
	const f = 2
	return protowire.AppendFixed32(protowire.AppendTag(attributeProto(name, f), f, protowire.Fixed32Type), math.Float32bits(v))
}

func integer(name string, v int) message {
	const i = 3
	return attributeProto(name, i).int(i, v)
}

func integers(name string, v ...int) message {
	const ints = 8
	return attributeProto(name, ints).int(ints, v...)
}

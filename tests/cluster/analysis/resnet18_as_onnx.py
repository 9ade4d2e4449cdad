"""Downloads the weights of timm's ResNet-18 (Wightman et al., Apache-2.0), and writes the model as an ONNX file."""

import os
import sys

import onnx
from huggingface_hub import hf_hub_download
from onnx import helper, numpy_helper
from safetensors.numpy import load_file

weights = load_file(hf_hub_download("timm/resnet18.a1_in1k", "model.safetensors"))
nodes = []


def node(operator, *inputs, **attributes):
    nodes.append(helper.make_node(operator, inputs, [f"value{len(nodes)}"], **attributes))
    return nodes[-1].output[0]


def convolution(value, name, norm, stride=1):
    padding = weights[f"{name}.weight"].shape[3] // 2
    value = node("Conv", value, f"{name}.weight", strides=[stride] * 2, pads=[padding] * 4)
    return node("BatchNormalization", value, *(f"{norm}.{part}" for part in ["weight", "bias", "running_mean", "running_var"]))


value = node("Relu", convolution("tiles", "conv1", "bn1", 2))
value = node("MaxPool", value, kernel_shape=[3, 3], strides=[2, 2], pads=[1] * 4)
for block in (f"layer{layer}.{index}" for layer in range(1, 5) for index in range(2)):
    halves = f"{block}.downsample.0.weight" in weights
    inner = node("Relu", convolution(value, f"{block}.conv1", f"{block}.bn1", 2 if halves else 1))
    shortcut = convolution(value, f"{block}.downsample.0", f"{block}.downsample.1", 2) if halves else value
    value = node("Relu", node("Add", convolution(inner, f"{block}.conv2", f"{block}.bn2"), shortcut))
scores = node("Gemm", node("Flatten", node("GlobalAveragePool", value)), "fc.weight", "fc.bias", transB=1)

graph = helper.make_graph(
    nodes,
    "resnet18",
    [helper.make_tensor_value_info("tiles", onnx.TensorProto.FLOAT, ["batch", 3, 224, 224])],
    [helper.make_tensor_value_info(scores, onnx.TensorProto.FLOAT, ["batch", 1000])],
    [numpy_helper.from_array(array, name) for name, array in weights.items() if array.ndim],
)
onnx.save(helper.make_model(graph, ir_version=8, opset_imports=[helper.make_opsetid("", 17)]), f"{sys.argv[1]}.new")
os.replace(f"{sys.argv[1]}.new", sys.argv[1])

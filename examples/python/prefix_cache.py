# SPDX-License-Identifier: Apache-2.0
"""Two engines on two nodes get the same prompt. The second reads the first one's KV cache.

    python3 prefix_cache.py SOCKET SOCKET

It needs PyTorch and transformers. The model is a small Llama with seeded random weights, on a CPU.
"""
import argparse
import inspect
import time
from typing import Any, NamedTuple

import torch
import transformers

from objd.kv import PrefixCache, leading_hits, page_keys

LAYERS, HEADS, HEAD_SIZE, VOCABULARY = 4, 2, 64, 1000
PAGE_TOKENS, PAGES_MAX = 64, 64
# transformers has renamed this argument.
STATE = ("cache" if "cache" in inspect.signature(transformers.LlamaForCausalLM.forward).parameters
         else "past_key_values")


class Answer(NamedTuple):
    tokens: list[int]
    cached_tokens: int
    first_token_seconds: float


def make_prompt(length: int) -> list[int]:
    return list(torch.randint(VOCABULARY, (length,),
                              generator=torch.Generator().manual_seed(2)).tolist())


class Engine:
    def __init__(self, cache: PrefixCache) -> None:
        torch.manual_seed(1)
        self._model = transformers.LlamaForCausalLM(transformers.LlamaConfig(
            vocab_size=VOCABULARY, hidden_size=256, intermediate_size=768, num_hidden_layers=LAYERS,
            num_attention_heads=4, num_key_value_heads=HEADS, head_dim=HEAD_SIZE,
            max_position_embeddings=PAGES_MAX * PAGE_TOKENS, initializer_range=0.1)).eval()
        self._cache = cache
        # A page has the keys and values of all layers for its tokens, in one piece.
        shape = torch.Size([PAGES_MAX, PAGE_TOKENS, LAYERS, 2, HEADS, HEAD_SIZE])
        memory = cache.allocate(shape.numel() * torch.float32.itemsize)
        self._pages = torch.frombuffer(memory, dtype=torch.float32).view(shape)

    def answer(self, prompt: list[int], length: int = 16) -> Answer:
        start = time.perf_counter()
        keys = page_keys(prompt[:-1], PAGE_TOKENS)  # the model needs at least one token to run on
        found = leading_hits(self._cache.exists(keys).result())
        loaded = leading_hits(self._cache.read(keys[:found], self._pages[:found]).result())
        state = self._state_of(self._pages[:loaded])
        tokens = [self._next_token(prompt[loaded * PAGE_TOKENS:], state)]
        seconds = time.perf_counter() - start

        self._fill(self._pages[:len(keys)], state)
        writing = self._cache.write(keys[loaded:], self._pages[loaded:len(keys)])
        while len(tokens) < length:
            tokens.append(self._next_token(tokens[-1:], state))
        writing.result()
        return Answer(tokens, loaded * PAGE_TOKENS, seconds)

    def _next_token(self, tokens: list[int], state: Any) -> int:
        with torch.no_grad():
            output = self._model(torch.tensor([tokens]), logits_to_keep=1, **{STATE: state})
        return int(output.logits.argmax())

    def _state_of(self, pages: Any) -> Any:
        state = transformers.DynamicCache()
        if len(pages) > 0:
            for layer, (keys, values) in enumerate(pages.flatten(0, 1).permute(1, 2, 3, 0, 4)):
                state.update(keys[None], values[None], layer)
        return state

    def _fill(self, pages: Any, state: Any) -> None:
        for (keys, values), layer in zip(pages.flatten(0, 1).permute(1, 2, 3, 0, 4), state.layers):
            keys.copy_(layer.keys[0, :, :keys.shape[1]])
            values.copy_(layer.values[0, :, :values.shape[1]])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sockets", nargs=2, metavar="SOCKET")
    sockets = parser.parse_args().sockets
    prompt = make_prompt(32 * PAGE_TOKENS + 16)
    for socket in sockets:
        with PrefixCache("tiny-llama:float32", socket) as cache:
            engine = Engine(cache)
            engine.answer(prompt[:8], 1)  # warms PyTorch up
            answer = engine.answer(prompt)
        print(f"{answer.cached_tokens} of {len(prompt)} tokens were cached; the first token took "
              f"{answer.first_token_seconds * 1000:.0f} ms: {answer.tokens}")


if __name__ == "__main__":
    main()

# SPDX-License-Identifier: Apache-2.0
"""A tiny Llama with random weights, and the tokens that transformers makes with it."""
import random

import tokenizers
import torch
import transformers

WORDS = 512
# With weights this large, a single wrong page changes the tokens.
TINY = dict(vocab_size=WORDS, hidden_size=128, intermediate_size=256, num_hidden_layers=4,
            num_attention_heads=4, num_key_value_heads=2, max_position_embeddings=1024,
            initializer_range=0.15, eos_token_id=None, architectures=["LlamaForCausalLM"])


def make(seed=0, **settings):
    torch.manual_seed(seed)
    return transformers.LlamaForCausalLM(transformers.LlamaConfig(**{**TINY, **settings})).eval()


def save(model, folder, weights=True):
    """Writes a folder that vLLM can serve, and returns its path."""
    (model if weights else model.config).save_pretrained(folder)
    words = tokenizers.Tokenizer(
        tokenizers.models.WordLevel({f"w{number}": number for number in range(WORDS)}, "w0"))
    words.pre_tokenizer = tokenizers.pre_tokenizers.Whitespace()
    transformers.PreTrainedTokenizerFast(tokenizer_object=words).save_pretrained(folder)
    return str(folder)


def prompt(seed, length=410):
    return random.Random(seed).choices(range(3, WORDS), k=length)


def expected(model, tokens, count=12):
    """The greedy continuation."""
    batch = torch.tensor([tokens])
    return model.generate(batch, attention_mask=torch.ones_like(batch), max_new_tokens=count,
                          do_sample=False)[0, len(tokens):].tolist()

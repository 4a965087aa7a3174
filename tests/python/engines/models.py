# SPDX-License-Identifier: Apache-2.0
"""Tiny models with random weights, and the tokens that transformers makes with them."""
import random

import tokenizers
import torch
import transformers

WORDS = 512
# With weights this large, a single wrong page changes the tokens.
TINY = dict(vocab_size=WORDS, hidden_size=128, intermediate_size=256, num_hidden_layers=4,
            num_attention_heads=4, num_key_value_heads=2, max_position_embeddings=1024,
            head_dim=32, initializer_range=0.15, bos_token_id=None, eos_token_id=None,
            pad_token_id=None)
STATES = dict(kind="lfm2", layer_types=["conv", "full_attention"] * 2, conv_dim=128, block_dim=128,
              block_auto_adjust_ff_dim=False)


def make(seed=0, kind="llama", **settings):
    torch.manual_seed(seed)
    config = transformers.AutoConfig.for_model(kind, **{**TINY, **settings})
    model = transformers.AutoModelForCausalLM.from_config(config).eval()
    config.architectures = [type(model).__name__]
    return model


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

"""The administrative methods of a collection refuse an empty name before they send anything."""

import asyncio

import pytest
from faces import FLAVOURS, client

from nexadb import ValidationError


@pytest.mark.parametrize("flavour", FLAVOURS)
@pytest.mark.parametrize("method", ["drop", "stats", "describe", "list_channels"])
def test_an_empty_name_is_refused(node, flavour, method):
    async def run():
        async with client(flavour, host="127.0.0.1", port=node.port) as db:
            with pytest.raises(ValidationError, match="the collection has no name"):
                await getattr(db.collection(""), method)()

    asyncio.run(run())

"""Driver for AWS's Price List service: on-demand prices in US dollars. libcloud has only a table."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from libcloud.common.base import BaseDriver

from primetime.drivers.aws.connection import AwsDriver

REGION = "us-east-1"  # the service runs in few regions, with the prices of all regions


class PriceListDriver(AwsDriver, BaseDriver):  # type: ignore[misc]
    """AWS's Price List service."""

    name = "AWS Price List"
    service = "api.pricing"

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **{**kwargs, "region": REGION})

    def price(self, service_code: str, attributes: Mapping[str, str], usage: str = "") -> float | None:
        """Return the price of the first product with these `attributes` whose usage type ends with `usage`, or None."""
        filters = [{"Type": "TERM_MATCH", "Field": key, "Value": value} for key, value in attributes.items()]
        answer = self.connection.invoke("GetProducts", ServiceCode=service_code, Filters=filters)
        for text in answer.get("PriceList") or []:
            product = json.loads(text)
            on_demand = _on_demand(product)
            if on_demand and product["product"]["attributes"].get("usagetype", "").endswith(usage):
                return on_demand
        return None


def _on_demand(product: Mapping[str, Any]) -> float | None:
    """Price of the first tier that is not free."""
    terms = (product.get("terms") or {}).get("OnDemand") or {}
    tiers = [tier for term in terms.values() for tier in term["priceDimensions"].values()]
    prices = (float(tier["pricePerUnit"].get("USD", 0)) for tier in tiers)
    return next(filter(None, prices), None)

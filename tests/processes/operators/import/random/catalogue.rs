//! The products of a random shop at Shopify or WooCommerce, and what its staff do to them.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedMutRandom, IndexedRandom, SliceRandom};

const OPTIONS: [&str; 5] = ["Red", "Blue", "Light green", "XL", "3.5"];
/// So few SKUs are drawn from that an old one often comes back, also for another product.
const SKUS: u32 = 60;

/// What lies on one shelf, whatever its SKU, its number and its name become.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Goods(u32);

pub struct Product {
    pub number: u32,
    pub title: String,
    pub handle: String,
    pub is_published: bool,
    /// The images beyond the first, for each of which Shopify writes a row.
    pub further_images: usize,
    /// A product without options has one variant.
    pub variants: Vec<Variant>,
    /// No option is used twice, since nothing could tell the goods of one id and one name apart.
    used_options: Vec<&'static str>,
}

impl Product {
    pub fn name(&self, option: Option<&str>) -> String {
        option.map_or(self.title.clone(), |option| format!("{} - {option}", self.title))
    }
}

/// The fields after `price` are only WooCommerce's.
pub struct Variant {
    pub goods: Goods,
    pub number: u32,
    pub sku: Option<String>,
    pub option: Option<&'static str>,
    pub price: u32,
    pub sale: Option<Sale>,
    /// One variation can be turned off.
    pub is_enabled: bool,
    pub is_tracked: bool,
    pub is_in_stock: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Sale {
    Over,
    Running,
    ToCome,
}

pub struct Catalogue {
    pub products: Vec<Product>,
    last_number: u32,
    random: StdRng,
}

impl Catalogue {
    pub fn new(random: StdRng) -> Self {
        let mut catalogue = Self { products: Vec::new(), last_number: 0, random };
        (0..6).for_each(|_| catalogue.add_product());
        catalogue
    }

    fn add_product(&mut self) {
        let options = if self.random.random_bool(0.5) { &[None][..] } else { &[Some("S"), Some("M")] };
        let number = self.new_number();
        let is_published = self.random.random_bool(0.6);
        let further_images = self.random.random_range(0..3);
        let handle = format!("product-{number}");
        let title = format!("Product {number}");
        self.products.push(Product {
            number,
            title,
            handle,
            is_published,
            further_images,
            variants: Vec::new(),
            used_options: Vec::new(),
        });
        for option in options {
            let variant = self.new_variant(*option);
            self.products.last_mut().unwrap().variants.push(variant);
        }
    }

    fn new_number(&mut self) -> u32 {
        self.last_number += 1;
        self.last_number
    }

    fn new_variant(&mut self, option: Option<&'static str>) -> Variant {
        let sale = *[Sale::Over, Sale::Running, Sale::ToCome].choose(&mut self.random).unwrap();
        let number = self.new_number();
        Variant {
            goods: Goods(number),
            number,
            sku: self.new_sku(),
            option,
            price: self.random.random_range(2..100),
            sale: self.random.random_bool(0.1).then_some(sale),
            is_enabled: true,
            is_tracked: self.random.random_bool(0.5),
            is_in_stock: true,
        }
    }

    /// A SKU that no variant has now, or none.
    fn new_sku(&mut self) -> Option<String> {
        let sku = Some(format!("SKU-{}", self.random.random_range(0..SKUS)));
        let is_taken = self.products.iter().flat_map(|product| &product.variants).any(|it| it.sku == sku);
        sku.filter(|_| !is_taken && self.random.random_bool(0.6))
    }

    /// Makes the changes of one day.
    pub fn change(&mut self) {
        for _ in 0..self.random.random_range(0..4) {
            match self.random.random_range(0..13) {
                0 | 1 => self.add_product(),
                2 if self.products.len() > 2 => {
                    self.products.swap_remove(self.random.random_range(0..self.products.len()));
                }
                3 => self.swap_skus(),
                4 => self.republish_under_new_ids(),
                5 => self.reuse_sku(),
                _ => self.change_product(),
            }
        }
    }

    fn swap_skus(&mut self) {
        let variants = self.products.iter_mut().flat_map(|product| &mut product.variants);
        let mut skus = Vec::from_iter(variants.filter_map(|variant| variant.sku.as_mut()));
        skus.shuffle(&mut self.random);
        if let [first, second, ..] = &mut skus[..] {
            std::mem::swap(*first, *second);
        }
    }

    /// Gives a variant's SKU to another one, which may be new. The first gets a new SKU, or none.
    fn reuse_sku(&mut self) {
        if self.random.random_bool(0.5) {
            self.add_product();
        }
        let new_sku = self.new_sku();
        let mut variants = Vec::from_iter(self.products.iter_mut().flat_map(|product| &mut product.variants));
        let heir = variants.pop().unwrap();
        variants.retain(|variant| variant.sku.is_some());
        if let Some(variant) = variants.choose_mut(&mut self.random) {
            heir.sku = std::mem::replace(&mut variant.sku, new_sku);
        }
    }

    fn republish_under_new_ids(&mut self) {
        let Some(index) = self.products.iter().position(|product| !product.is_published) else { return };
        for variant in 0..self.products[index].variants.len() {
            self.products[index].variants[variant].sku = self.new_sku();
            self.products[index].variants[variant].number = self.new_number();
        }
        let number = self.new_number();
        let product = &mut self.products[index];
        product.number = number;
        product.handle = format!("product-{number}");
        product.is_published = true;
    }

    fn change_product(&mut self) {
        let option = *OPTIONS.choose(&mut self.random).unwrap();
        let other = self.new_variant(Some(option));
        let product = self.products.choose_mut(&mut self.random).unwrap();
        let is_option_free = !product.used_options.contains(&option);
        let count = product.variants.len();
        let index = self.random.random_range(0..count);
        let variant = &mut product.variants[index];
        match self.random.random_range(0..14) {
            0 => variant.sku = other.sku,
            1 => product.handle = format!("product-{}", other.number),
            2 if is_option_free && variant.option.is_some() => {
                variant.option = Some(option);
                product.used_options.push(option);
            }
            3 | 8 if is_option_free => {
                variant.option.get_or_insert("Plain");
                product.variants.push(other);
                product.used_options.push(option);
            }
            4 if count > 1 => _ = product.variants.remove(index),
            5 => product.further_images = self.random.random_range(0..3),
            6 | 9 => product.is_published = !product.is_published,
            7 if variant.option.is_some() => variant.is_enabled = !variant.is_enabled,
            10 | 11 => variant.is_in_stock = !variant.is_in_stock,
            12 => product.title = format!("Product {}", other.number),
            _ => (variant.price, variant.sale) = (other.price, other.sale),
        }
    }
}
